package apiproxy

import (
	"errors"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"golang.org/x/sys/unix"
)

// relay joins a client connection to its backend connection.
type relay struct {
	client, server *net.TCPConn
	sent, received prometheus.Counter // bytes
	moved          atomic.Int64       // bytes, both ways
	lastRead       atomic.Int64       // time of the last read from the backend, in Unix nanoseconds
	lost           atomic.Bool        // the backend's side broke
	closeOnce      sync.Once
}

// run forwards until both sides finish or one fails. It reports whether the backend's side failed.
func (c *relay) run() (lost bool) {
	var back sync.WaitGroup
	back.Go(func() { c.copy(c.client, c.server, c.received) })
	c.copy(c.server, c.client, c.sent)
	back.Wait()
	c.close()
	return c.lost.Load()
}

// copy forwards one direction and propagates EOF as a half-close. The other direction continues.
func (c *relay) copy(to, from *net.TCPConn, count prometheus.Counter) {
	source, err := from.SyscallConn()
	lost := false
	for err == nil {
		var n int
		n, lost, err = move(to, source)
		c.moved.Add(int64(n))
		if from == c.server {
			c.lastRead.Store(time.Now().UnixNano())
		}
		count.Add(float64(n))
	}
	if errors.Is(err, io.EOF) {
		err = to.CloseWrite()
	} else if lost && from == c.server && !errors.Is(err, net.ErrClosed) {
		c.lost.Store(true)
	}
	if err != nil {
		c.reset()
	}
}

// reset closes both sides with a TCP reset, and reports whether they were open.
func (c *relay) reset() (wasOpen bool) {
	c.closeOnce.Do(func() {
		reset(c.client)
		reset(c.server)
		wasOpen = true
	})
	return wasOpen
}

// close closes both sides gracefully, and reports whether they were open.
func (c *relay) close() (wasOpen bool) {
	c.closeOnce.Do(func() {
		_ = c.client.Close() // an error only reports data that was already lost
		_ = c.server.Close()
		wasOpen = true
	})
	return wasOpen
}

func reset(conn *net.TCPConn) {
	_ = conn.SetLinger(0) // fails if conn is already closed
	_ = conn.Close()
}

// bufferSize is the read size in bytes. Each stalled client holds one buffer, and there may be thousands.
const bufferSize = 16 << 10

// buffers are returned as soon as their bytes are written, so an idle connection holds none.
var buffers = sync.Pool{New: func() any { return new([bufferSize]byte) }}

// move waits for data and forwards it. It returns the number of bytes written, even on error, and whether the read side failed.
// The error is io.EOF at the end of the stream.
//
// io.Copy does not fit here. Between TCP connections it splices, which holds a pipe per direction and reports no progress, and drains and
// failover need to see progress. Through a counting wrapper it holds 64 KiB per connection, however idle.
func move(to *net.TCPConn, from syscall.RawConn) (n int, lost bool, err error) {
	var buffer *[bufferSize]byte
	waitErr := from.Read(func(fd uintptr) bool {
		buffer = buffers.Get().(*[bufferSize]byte)
		for n, err = unix.Read(int(fd), buffer[:]); errors.Is(err, unix.EINTR); {
			n, err = unix.Read(int(fd), buffer[:])
		}
		if errors.Is(err, unix.EAGAIN) {
			buffers.Put(buffer)
			buffer = nil // otherwise an idle connection would keep it from being garbage collected
			return false
		}
		return true
	})
	if waitErr != nil {
		return 0, true, waitErr
	}
	defer buffers.Put(buffer)
	switch {
	case err != nil:
		return 0, true, err
	case n == 0:
		return 0, false, io.EOF
	}
	n, err = to.Write(buffer[:n])
	return n, false, err
}

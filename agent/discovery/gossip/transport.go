package gossip

import (
	"cmp"
	"context"
	"errors"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/memberlist"
)

const (
	streamSlots   = 32              // connections read concurrently; each buffers at most maxStreamBody
	slotWait      = 2 * time.Second // how long a connection waits for a slot
	streamTimeout = 5 * time.Second // deadline for a connection's first message
)

// guard is a transport that seals memberlist's messages, and passes on only those of this cluster. Foreign traffic never reaches
// memberlist's parsers, and refusals are counted, whereas memberlist only logs them.
type guard struct {
	memberlist.NodeAwareTransport
	dial          dialer
	authenticator *authenticator
	refused       func(reason string, from net.Addr)

	packets chan *memberlist.Packet
	streams chan net.Conn
	open    context.Context // cancelled by Shutdown; later traffic is dropped
	stop    context.CancelFunc
	drained chan struct{} // closed once the inner transport has shut down
	running sync.WaitGroup
	down    sync.Once

	sent, received atomic.Uint64 // bytes, excluding network headers
}

// dialer opens a connection, giving up when ctx ends.
type dialer func(ctx context.Context, to memberlist.Address) (net.Conn, error)

func dialTCP(ctx context.Context, to memberlist.Address) (net.Conn, error) {
	var d net.Dialer
	return d.DialContext(ctx, "tcp", to.Addr)
}

func dialWith(inner memberlist.NodeAwareTransport) dialer {
	return func(ctx context.Context, to memberlist.Address) (net.Conn, error) {
		deadline, _ := ctx.Deadline()
		return inner.DialAddressTimeout(to, time.Until(deadline))
	}
}

func newGuard(inner memberlist.NodeAwareTransport, dial dialer, o *authenticator, refused func(string, net.Addr)) *guard {
	g := &guard{
		NodeAwareTransport: inner, dial: dial, authenticator: o, refused: refused,
		packets: make(chan *memberlist.Packet), streams: make(chan net.Conn),
		drained: make(chan struct{}),
	}
	g.open, g.stop = context.WithCancel(context.Background())
	g.running.Go(g.readPackets)
	g.running.Go(g.readStreams)
	return g
}

// PacketCh implements memberlist.Transport.
func (g *guard) PacketCh() <-chan *memberlist.Packet { return g.packets }

// StreamCh implements memberlist.Transport.
func (g *guard) StreamCh() <-chan net.Conn { return g.streams }

// WriteTo implements memberlist.Transport.
func (g *guard) WriteTo(data []byte, to string) (time.Time, error) {
	return g.WriteToAddress(data, memberlist.Address{Addr: to})
}

// WriteToAddress implements memberlist.NodeAwareTransport.
func (g *guard) WriteToAddress(data []byte, to memberlist.Address) (time.Time, error) {
	data = g.authenticator.sealPacket(data)
	g.sent.Add(uint64(len(data)))
	return g.NodeAwareTransport.WriteToAddress(data, to)
}

// DialTimeout implements memberlist.Transport.
func (g *guard) DialTimeout(to string, timeout time.Duration) (net.Conn, error) {
	return g.DialAddressTimeout(memberlist.Address{Addr: to}, timeout)
}

// DialAddressTimeout implements memberlist.NodeAwareTransport.
func (g *guard) DialAddressTimeout(to memberlist.Address, timeout time.Duration) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(context.Background(), timeout) // memberlist passes no context
	defer cancel()
	defer context.AfterFunc(g.open, cancel)()
	c, err := g.dial(ctx, to)
	if err != nil {
		return nil, err
	}
	return &sealedConn{Conn: g.track(c), authenticator: g.authenticator, unsent: g.authenticator.labelHeader()}, nil
}

// Shutdown implements memberlist.Transport. It closes every connection and waits for the guard's goroutines.
func (g *guard) Shutdown() (err error) {
	g.down.Do(func() {
		g.stop()
		err = g.NodeAwareTransport.Shutdown() // blocks until its pending traffic is consumed
		close(g.drained)
		g.running.Wait()
	})
	return err
}

func (g *guard) readPackets() {
	for {
		select {
		case p := <-g.NodeAwareTransport.PacketCh():
			g.received.Add(uint64(len(p.Buf)))
			message, reason := g.authenticator.openPacket(p.Buf)
			if reason != "" {
				g.refused(reason, p.From)
				continue
			}
			p.Buf = message
			select {
			case g.packets <- p:
			case <-g.open.Done():
			}
		case <-g.drained:
			return
		}
	}
}

func (g *guard) readStreams() {
	slots := make(chan struct{}, streamSlots)
	for {
		select {
		case c := <-g.NodeAwareTransport.StreamCh():
			select {
			case slots <- struct{}{}:
				g.running.Go(func() {
					defer func() { <-slots }()
					g.admit(c)
				})
			case <-time.After(slotWait):
				g.refused(refusedBusy, c.RemoteAddr())
				_ = c.Close()
			case <-g.open.Done():
				_ = c.Close()
			}
		case <-g.drained:
			return
		}
	}
}

// admit reads a connection's first message, and passes the connection to memberlist if the message is authentic.
func (g *guard) admit(c net.Conn) {
	tracked := g.track(c)
	first, reason := g.read(tracked)
	if reason != "" {
		if reason != hungUp {
			g.refused(reason, c.RemoteAddr())
		}
		_ = tracked.Close()
		return
	}
	select {
	case g.streams <- &sealedConn{Conn: tracked, authenticator: g.authenticator, unread: first}:
	case <-g.open.Done():
	}
}

// hungUp means that the client sent nothing, as with a health check. It does not count as a refusal.
const hungUp = "hung up"

// read returns the first message of a stream, or why it is refused.
func (g *guard) read(c net.Conn) (first []byte, reason string) {
	if err := c.SetDeadline(time.Now().Add(streamTimeout)); err != nil {
		return nil, refusedMalformed
	}
	label := make([]byte, 2, 512)
	if n, err := io.ReadFull(c, label); err != nil {
		if n == 0 {
			return nil, hungUp
		}
		return nil, refusedMalformed
	}
	if label[0] != labelByte {
		return nil, refusedLabel
	}
	first = label[:2+int(label[1])]
	if _, err := io.ReadFull(c, first[2:]); err != nil {
		return nil, refusedMalformed
	}
	if string(first[2:]) != g.authenticator.label {
		return nil, refusedLabel
	}
	first, reason, _ = g.authenticator.openStream(c, maxStreamBody)
	return first, reason
}

// track counts a connection's bytes, and closes it when the guard shuts down and memberlist no longer needs it.
func (g *guard) track(c net.Conn) net.Conn {
	return &trackedConn{Conn: c, guard: g, forget: context.AfterFunc(g.open, func() { _ = c.Close() })}
}

type trackedConn struct {
	net.Conn
	guard  *guard
	forget func() bool
}

func (c *trackedConn) Read(data []byte) (int, error) {
	n, err := c.Conn.Read(data)
	c.guard.received.Add(uint64(n))
	return n, err
}

func (c *trackedConn) Write(data []byte) (int, error) {
	n, err := c.Conn.Write(data)
	c.guard.sent.Add(uint64(n))
	return n, err
}

func (c *trackedConn) Close() error {
	c.forget()
	return c.Conn.Close()
}

// sealedConn seals each write as one message, which is how memberlist writes (net.go, rawSendMsgStream).
type sealedConn struct {
	net.Conn
	authenticator *authenticator
	unsent        []byte // goes before the first message
	unread        []byte // the rest of an opened message
}

func (c *sealedConn) Write(message []byte) (int, error) {
	if _, err := c.Conn.Write(append(c.unsent, c.authenticator.sealStream(message)...)); err != nil {
		return 0, err
	}
	c.unsent = nil
	return len(message), nil
}

func (c *sealedConn) Read(data []byte) (int, error) {
	if len(c.unread) == 0 {
		message, reason, err := c.authenticator.openStream(c.Conn, maxAnswerBody)
		if reason != "" {
			return 0, cmp.Or(err, errors.New("the answer is refused: "+reason))
		}
		c.unread = message
	}
	n := copy(data, c.unread)
	c.unread = c.unread[n:]
	return n, nil
}

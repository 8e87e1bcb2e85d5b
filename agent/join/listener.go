package join

import (
	"net"
	"net/netip"
	"sync"
	"time"
)

// connLimiter limits open connections across all listeners, in total and per address.
type connLimiter struct {
	slots      chan struct{} // semaphore for open connections
	perAddress int
	lifetime   time.Duration

	mu   sync.Mutex
	open map[netip.Addr]int
}

func newConnLimiter(l Limits) *connLimiter {
	return &connLimiter{
		slots: make(chan struct{}, l.Connections), perAddress: l.PerAddress, open: map[netip.Addr]int{},
		// The longest a node may take for its two requests. Without a maximum lifetime, queued connections could wait forever.
		lifetime: 2*headerTimeout + idleTimeout + readTimeout + l.Deadline,
	}
}

// acquire reserves a connection for an address and reports whether it succeeded. If so, the caller must call release.
func (l *connLimiter) acquire(from netip.Addr) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.open[from] >= l.perAddress {
		return false
	}
	l.open[from]++
	return true
}

func (l *connLimiter) release(from netip.Addr) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.open[from]--; l.open[from] == 0 {
		delete(l.open, from)
	}
}

// limitListener accepts connections up to the limits of a connLimiter.
//
// Further connections wait in order in the kernel's queue, where they cost no memory or handshake, so 2,000 nodes that start together are
// served without retries. Connections over the per-address limit are closed immediately, so that one address cannot fill the queue.
type limitListener struct {
	net.Listener
	conns   *connLimiter
	refused func(netip.Addr)
	closed  chan struct{}
	once    sync.Once
}

func newLimitListener(l net.Listener, r *connLimiter, refused func(netip.Addr)) *limitListener {
	return &limitListener{Listener: l, conns: r, refused: refused, closed: make(chan struct{})}
}

func (l *limitListener) Accept() (net.Conn, error) {
	for {
		conn, err := l.Listener.Accept()
		if err != nil {
			return nil, err
		}
		from := addressOf(conn.RemoteAddr().String())
		if !from.IsLoopback() && from == addressOf(conn.LocalAddr().String()) {
			return conn, nil // the local API server: user logins must not queue behind nodes
		}
		if !l.conns.acquire(from) {
			conn.Close()
			l.refused(from)
			continue
		}
		select {
		case l.conns.slots <- struct{}{}:
			return l.count(conn, from), nil
		case <-l.closed:
			l.conns.release(from)
			conn.Close()
			return nil, net.ErrClosed
		}
	}
}

// Close also unblocks an Accept that is waiting for a slot.
func (l *limitListener) Close() error {
	l.once.Do(func() { close(l.closed) })
	return l.Listener.Close()
}

func (l *limitListener) count(conn net.Conn, from netip.Addr) net.Conn {
	end := time.AfterFunc(l.conns.lifetime, func() { conn.Close() }) // the server then sees an error and closes the wrapper
	return &limitedConn{Conn: conn, done: sync.OnceFunc(func() {
		end.Stop()
		l.conns.release(from)
		<-l.conns.slots
	})}
}

// limitedConn releases its slot when it is closed.
type limitedConn struct {
	net.Conn
	done func()
}

func (c *limitedConn) Close() error {
	defer c.done()
	return c.Conn.Close()
}

// addressOf returns the address in "address:port", with IPv4 unmapped, or the zero Addr if it is invalid.
func addressOf(endpoint string) netip.Addr {
	ap, err := netip.ParseAddrPort(endpoint)
	if err != nil {
		return netip.Addr{}
	}
	return ap.Addr().Unmap().WithZone("")
}

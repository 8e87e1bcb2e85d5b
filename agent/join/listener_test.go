package join

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"net/netip"
	"testing"
	"testing/synctest"
	"time"
)

// from is an in-memory connection with a given remote address.
type from struct {
	net.Conn
	address netip.Addr
}

func (c from) RemoteAddr() net.Addr {
	return net.TCPAddrFromAddrPort(netip.AddrPortFrom(c.address, 40000))
}

// connect dials l from address and returns the client's end.
func connect(t *testing.T, l *listener, address netip.Addr) net.Conn {
	t.Helper()
	here, there := net.Pipe()
	l.conns <- from{there, address}
	client := newBuffered(here)
	t.Cleanup(func() { client.Close() })
	return client
}

// A connection holds its slot for a limited time. Waiting connections then get the slots in order.
func TestSlotsEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := &listener{conns: make(chan net.Conn, 8), done: make(chan struct{})}
		r := newConnLimiter(Limits{Connections: 2, PerAddress: 2}.withDefaults())
		limited := newLimitListener(l, r, func(a netip.Addr) { t.Errorf("%s was refused", a) })
		began := time.Now()
		for n := range 4 {
			connect(t, l, netip.AddrFrom4([4]byte{10, 0, 0, byte(n)}))
		}
		for n, want := range []time.Duration{0, 0, r.lifetime, r.lifetime} {
			conn, err := limited.Accept()
			if err != nil {
				t.Fatal(err)
			}
			if took := time.Since(began); took != want || addressOf(conn.RemoteAddr().String()).As4()[3] != byte(n) {
				t.Errorf("connection %d: %s after %s, want %s", n, conn.RemoteAddr(), took, want)
			}
			go func() {
				_, _ = io.Copy(io.Discard, conn) // the client keeps the server busy forever
				conn.Close()
			}()
		}
		time.Sleep(r.lifetime)
		synctest.Wait()
		if len(r.slots) != 0 || len(r.open) != 0 {
			t.Errorf("%d slots are taken, by %v", len(r.slots), r.open)
		}
	})
}

// Close unblocks an Accept that is waiting for a slot.
func TestAcceptEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := &listener{conns: make(chan net.Conn, 8), done: make(chan struct{})}
		r := newConnLimiter(Limits{Connections: 1}.withDefaults())
		limited := newLimitListener(l, r, func(netip.Addr) {})
		connect(t, l, netip.MustParseAddr("10.0.0.1"))
		second := connect(t, l, netip.MustParseAddr("10.0.0.2"))
		first, err := limited.Accept()
		if err != nil {
			t.Fatal(err)
		}
		ended := make(chan error, 1)
		go func() { _, err := limited.Accept(); ended <- err }()
		synctest.Wait()
		limited.Close()
		if err := <-ended; !errors.Is(err, net.ErrClosed) {
			t.Error(err)
		}
		if _, err := second.Read(make([]byte, 1)); err == nil {
			t.Error("the connection that waited is still open")
		}
		first.Close()
		if len(r.slots) != 0 || len(r.open) != 0 {
			t.Errorf("%d slots are taken, by %v", len(r.slots), r.open)
		}
	})
}

// Idle connections that fill every slot delay a node by only the handshake timeout. Excess connections from one address are rejected and
// add no delay.
func TestSilentCrowd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMaster(t)
		m.authority = makeAuthority(time.Now())
		l := &listener{conns: make(chan net.Conn, 1024), done: make(chan struct{})}
		ctx, cancel := context.WithCancel(t.Context())
		ended := make(chan error, 1)
		go func() { ended <- m.Serve(ctx, []net.Listener{l}, m.certificate(t)) }()
		limits := Limits{}.withDefaults()
		address := netip.MustParseAddr("10.1.0.0")
		for range limits.Connections / limits.PerAddress {
			address = address.Next()
			for range limits.PerAddress {
				connect(t, l, address)
			}
		}
		for range 500 {
			connect(t, l, address)
		}
		began := time.Now()
		node := tls.Client(connect(t, l, netip.MustParseAddr(theAddress)), m.tls(tls.VersionTLS13))
		if err := node.Handshake(); err != nil {
			t.Fatal(err)
		}
		if took := time.Since(began); took != headerTimeout {
			t.Errorf("a node waited for %s, want %s", took, headerTimeout)
		}
		node.Close()
		cancel()
		if err := <-ended; err != nil {
			t.Error(err)
		}
	})
}

package apiproxy

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"net/netip"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"rekindle/agent/node/peer"
)

func TestCarriesToMastersThatAnswer(t *testing.T) {
	a, b, dead := newMaster(t, "ma"), newMaster(t, "mb"), newMaster(t, "mx")
	dead.kill()
	r := start(t, Options{}, a, b, dead)
	r.state(dead, Down)
	r.state(a, Up)
	r.state(b, Up)
	reached := map[string]int{}
	for range 30 {
		_, name := r.connect()
		reached[name]++
	}
	// The proxy picks the master with fewer connections. A random choice would give one of them fewer than 12 in one run out of five. The
	// margin allows for a master that answers late on a busy machine.
	if reached["ma"]+reached["mb"] != 30 || min(reached["ma"], reached["mb"]) < 12 {
		t.Errorf("reached %v", reached)
	}
	if got := r.counter("connections_open", "ma"); got != float64(reached["ma"]) {
		t.Errorf("%v open connections, reached %v", got, reached)
	}
	if got := r.counter("dial_seconds", ""); got != 30 {
		t.Errorf("%v dials", got)
	}
}

// The proxy forwards connections before the first health check, and skips masters that refuse them.
func TestFirstConnection(t *testing.T) {
	a, dead := newMaster(t, "ma"), newMaster(t, "mx")
	dead.kill()
	dead.name = "m0"
	r := start(t, Options{Interval: time.Hour, ReadyInterval: time.Hour}, dead, a)
	for range 20 {
		if _, name := r.connect(); name != "ma" {
			t.Fatal(name)
		}
	}
}

func TestCountsBytes(t *testing.T) {
	a := newMaster(t, "ma")
	r := start(t, Options{}, a)
	conn, _ := r.connect()
	block := bytes.Repeat([]byte("0123456789abcdef"), 1<<16)
	got := make(chan []byte)
	go func() {
		all, _ := io.ReadAll(conn)
		got <- all
	}()
	if _, err := conn.Write(block); err != nil {
		t.Fatal(err)
	}
	if err := conn.CloseWrite(); err != nil {
		t.Fatal(err)
	}
	if !bytes.Equal(<-got, block) {
		t.Error("other bytes came back")
	}
	sent := float64(1 + len(block))
	eventually(t, "bytes are counted", func() bool {
		return r.counter("bytes_total", "sent") == sent && r.counter("bytes_total", "received") == sent+2
	})
}

// A half-close from either side is propagated while the other direction stays open.
func TestHalfClose(t *testing.T) {
	t.Run("client", func(t *testing.T) {
		a := newMaster(t, "ma")
		a.raw = func(conn *net.TCPConn) {
			_, _ = conn.Write([]byte("ma"))
			all, _ := io.ReadAll(conn) // returns when the client's EOF arrives
			_, _ = conn.Write(append([]byte("heard "), all...))
		}
		conn, _ := start(t, Options{}, a).connect()
		_, err := conn.Write([]byte("all"))
		if err := errors.Join(err, conn.CloseWrite()); err != nil {
			t.Fatal(err)
		}
		if answer, err := io.ReadAll(conn); err != nil || string(answer) != "heard all" {
			t.Errorf("%q, %v", answer, err)
		}
	})
	t.Run("master", func(t *testing.T) {
		a := newMaster(t, "ma")
		heard := make(chan []byte, 1)
		a.raw = func(conn *net.TCPConn) {
			_, _ = conn.Write([]byte("ma"))
			_ = conn.CloseWrite()
			all, _ := io.ReadAll(conn)
			heard <- all
		}
		conn, _ := start(t, Options{}, a).connect()
		if rest, err := io.ReadAll(conn); err != nil || len(rest) > 0 {
			t.Fatalf("%q, %v", rest, err)
		}
		_, err := conn.Write([]byte("still here"))
		if err := errors.Join(err, conn.Close()); err != nil {
			t.Fatal(err)
		}
		if got := string(<-heard); got != "still here" {
			t.Error(got)
		}
	})
}

// A reset is propagated as a reset, because an EOF could be mistaken for a complete response.
func TestResetIsPassedOn(t *testing.T) {
	a := newMaster(t, "ma")
	conns := make(chan *net.TCPConn, 1)
	a.raw = func(conn *net.TCPConn) {
		_, _ = conn.Write([]byte("ma"))
		conns <- conn
		_, _ = io.Copy(io.Discard, conn)
	}
	r := start(t, Options{}, a)
	conn, _ := r.connect()
	reset(<-conns)
	if _, err := conn.Read(make([]byte, 1)); !errors.Is(err, syscall.ECONNRESET) {
		t.Error(err)
	}
	eventually(t, "the loss is counted", func() bool { return r.counter("failures_total", failLost) == 1 })
}

func TestAMasterThatAcceptsNothing(t *testing.T) {
	a := newMaster(t, "ma")
	hole := blackHole(t)
	r := start(t, Options{Timeout: limit}, a)
	// The black hole is tried first, because the other master is leaving and the health check has not timed out yet.
	last := a.backend()
	last.Health = peer.Leaving
	r.SetBackends([]Backend{{Instance: "hole", Address: hole, Health: peer.Healthy}, last})
	if _, name := r.connect(); name != "ma" {
		t.Fatal(name)
	}
	if n := r.counter("failures_total", failTimeout); n != 0 {
		t.Errorf("the other master had to wait for %v attempts to time out", n)
	}
}

// blackHole returns an address that drops SYNs because its accept queue is full.
func blackHole(t *testing.T) netip.AddrPort {
	t.Helper()
	fd, err := unix.Socket(unix.AF_INET, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = unix.Close(fd) })
	if err := errors.Join(unix.Bind(fd, &unix.SockaddrInet4{Addr: [4]byte{127, 0, 0, 1}}), unix.Listen(fd, 0)); err != nil {
		t.Fatal(err)
	}
	name, err := unix.Getsockname(fd)
	if err != nil {
		t.Fatal(err)
	}
	at := netip.AddrPortFrom(netip.MustParseAddr("127.0.0.1"), uint16(name.(*unix.SockaddrInet4).Port))
	for {
		conn, err := net.DialTimeout("tcp", at.String(), 100*time.Millisecond)
		if err != nil {
			return at
		}
		t.Cleanup(func() { _ = conn.Close() })
	}
}

// When no master answers, clients wait for one.
func TestNoneAnswers(t *testing.T) {
	a := newMaster(t, "ma")
	at := a.listener.Addr().String()
	r := start(t, Options{DialTime: limit}, a)
	r.state(a, Up)
	a.vanish()
	r.state(a, Down)
	reached := make(chan string)
	go func() { _, name := r.connect(); reached <- name }()
	eventually(t, "the dial was refused", func() bool { return r.counter("failures_total", failRefused) > 1 })
	a.listen(at)
	if name := <-reached; name != "ma" {
		t.Error(name)
	}
}

// A master that is not ready is better than none.
func TestNoneReady(t *testing.T) {
	a := newMaster(t, "ma")
	a.ready.Store(false)
	r := start(t, Options{}, a)
	r.state(a, Unready)
	conn, _ := r.connect()
	if !says(conn, "hello") || r.of(a).Draining {
		t.Error("a connection was closed that cannot go elsewhere")
	}
}

func TestNobodyTakesIt(t *testing.T) {
	a := newMaster(t, "ma")
	a.kill()
	r := start(t, Options{DialTime: 100 * time.Millisecond}, a)
	conn, err := net.Dial("tcp", r.at)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	if _, err := conn.Read(make([]byte, 1)); !errors.Is(err, syscall.ECONNRESET) {
		t.Error(err)
	}
	if n := r.counter("failures_total", failNoBackend); n != 1 {
		t.Errorf("counted %v", n)
	}
}

func TestNeverToItself(t *testing.T) {
	a := newMaster(t, "ma")
	r := start(t, Options{}, a)
	r.state(a, Up)
	self := Backend{Instance: "self", Address: netip.MustParseAddrPort(r.at), Health: peer.Healthy}
	r.SetBackends([]Backend{self, a.backend()})
	if n := len(r.Status().Backends); n != 1 {
		t.Errorf("%d backends", n)
	}
	early := New(Options{})
	listener, err := Listeners(t.Context(), "none", netip.MustParseAddrPort("127.0.0.1:0"))
	if err != nil {
		t.Fatal(err)
	}
	defer listener[0].Close()
	own := Backend{Instance: "own", Address: listener[0].Addr().(*net.TCPAddr).AddrPort()}
	early.SetBackends([]Backend{own, a.backend()})
	ctx, cancel := context.WithCancel(t.Context())
	early.begin(ctx, listener)
	if n := len(early.Status().Backends); n != 1 {
		t.Errorf("%d backends", n)
	}
	cancel()
	early.end()
	port := self.Address.Port()
	for _, c := range []struct {
		own, to string
		want    bool
	}{
		{"127.0.0.1", "127.0.0.1", true},
		{"127.0.0.1", "::ffff:127.0.0.1", true},
		{"127.0.0.1", "0.0.0.0", true},
		{"127.0.0.1", "127.0.0.2", false},
		{"::", "127.0.0.2", true},
		{"::", "192.0.2.1", false},
	} {
		p := New(Options{})
		p.own = []netip.AddrPort{netip.AddrPortFrom(netip.MustParseAddr(c.own), port)}
		if got := p.isOwn(Backend{Address: netip.AddrPortFrom(netip.MustParseAddr(c.to), port)}); got != c.want {
			t.Errorf("listening at %s, to %s: %v", c.own, c.to, got)
		}
	}
}

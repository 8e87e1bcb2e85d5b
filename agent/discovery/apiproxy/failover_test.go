package apiproxy

import (
	"errors"
	"io"
	"net"
	"sync"
	"syscall"
	"testing"
	"time"
	"unicode"

	"rekindle/agent/node/peer"
)

// bothUp starts a proxy with two masters and opens n connections to the first.
func bothUp(t *testing.T, o Options, n int) (*running, *master, *master, []*net.TCPConn) {
	a, b := newMaster(t, "ma"), newMaster(t, "mb")
	r := start(t, o, a, b)
	r.state(a, Up)
	r.SetBackends([]Backend{a.backend()})
	var conns []*net.TCPConn
	for len(conns) < n {
		conn, name := r.connect()
		if name == "ma" {
			conns = append(conns, conn)
		}
	}
	r.SetBackends([]Backend{a.backend(), b.backend()})
	r.state(b, Up)
	return r, a, b, conns
}

func TestDeathResets(t *testing.T) {
	r, a, _, conns := bothUp(t, Options{}, 3)
	a.vanish()
	for _, conn := range conns {
		if _, err := conn.Read(make([]byte, 1)); !errors.Is(err, syscall.ECONNRESET) {
			t.Error(err)
		}
	}
	eventually(t, "all are counted", func() bool { return r.counter("failures_total", failDown) == 3 })
	for range 5 {
		if _, name := r.connect(); name != "mb" {
			t.Error(name)
		}
	}
}

// Health checks can fail while connections work, for example under packet loss. A connection that still receives data stays open.
func TestWorkingConnectionStays(t *testing.T) {
	r, a, _, conns := bothUp(t, Options{Interval: 20 * time.Millisecond, Timeout: time.Second}, 1)
	a.vanish()
	began := time.Now()
	for down := 0; down < 30; time.Sleep(10 * time.Millisecond) {
		if !says(conns[0], "hello") {
			t.Fatal("a connection that works is reset")
		}
		if r.of(a).State == Down {
			down++
		}
		if time.Since(began) > limit {
			t.Fatal("the checks do not fail: the test shows nothing")
		}
	}
	if _, err := conns[0].Read(make([]byte, 1)); !errors.Is(err, syscall.ECONNRESET) {
		t.Error(err) // it is reset once it goes idle
	}
}

// With no other master available, connections stay open, because the health checks may be wrong.
func TestDeathOfTheOnlyOne(t *testing.T) {
	a := newMaster(t, "ma")
	r := start(t, Options{}, a)
	r.state(a, Up)
	conn, _ := r.connect()
	a.vanish()
	r.state(a, Down)
	if !says(conn, "hello") {
		t.Fatal("the connection is closed")
	}
	b := newMaster(t, "mb")
	r.SetBackends([]Backend{a.backend(), b.backend()})
	if _, err := conn.Read(make([]byte, 1)); !errors.Is(err, syscall.ECONNRESET) {
		t.Error(err)
	}
}

// A master that hangs but still accepts TCP connections is not dead. It may be busy, and a reconnect storm would not help.
func TestSlowIsNotDead(t *testing.T) {
	r, a, _, conns := bothUp(t, Options{Timeout: time.Second, DrainTime: 1000 * time.Hour}, 1)
	a.freeze()
	r.state(a, Unready)
	eventually(t, "its connections are drained", func() bool { return r.of(a).Draining })
	if !says(conns[0], "hello") {
		t.Error("the connection is reset")
	}
}

// Connections to a leaving master are closed at staggered times, busy ones last.
func TestDrain(t *testing.T) {
	for _, c := range []struct {
		name  string
		leave func(*running, *master, *master)
	}{
		{"leaving", func(r *running, a, b *master) {
			leaves := a.backend()
			leaves.Health = peer.Leaving
			r.SetBackends([]Backend{leaves, b.backend()})
		}},
		{"no longer listed", func(r *running, a, b *master) { r.SetBackends([]Backend{b.backend()}) }},
		{"not ready", func(_ *running, a, _ *master) { a.ready.Store(false) }},
	} {
		t.Run(c.name, func(t *testing.T) {
			const quiet = 30
			r, a, b, conns := bothUp(t, Options{DrainTime: time.Second}, quiet+1)
			busy := conns[quiet]
			talked := make(chan struct{})
			go func() {
				defer close(talked)
				for says(busy, "busy") {
				}
			}()
			left := time.Now()
			c.leave(r, a, b)
			eventually(t, "new connections go elsewhere", func() bool {
				conn, name := r.connect()
				_ = conn.Close()
				return name == "mb"
			})
			closed := make(chan time.Time, quiet)
			for _, conn := range conns[:quiet] {
				go func() {
					if _, err := conn.Read(make([]byte, 1)); !errors.Is(err, io.EOF) {
						t.Error(err)
					}
					closed <- time.Now()
				}()
			}
			first, last := <-closed, time.Time{}
			for range quiet - 1 {
				last = <-closed
			}
			if early := first.Sub(left); early < time.Second/2 {
				t.Errorf("the first was closed after %v, want half of the time", early)
			}
			if between := last.Sub(first); between < 200*time.Millisecond {
				t.Errorf("all were closed within %v", between)
			}
			<-talked
			eventually(t, "all are counted", func() bool { return r.counter("drained_total", "") == quiet+1 })
		})
	}
}

// A drain stops when its cause goes away, and the remaining connections stay open.
func TestDrainIsCalledOff(t *testing.T) {
	r, a, b, conns := bothUp(t, Options{DrainTime: time.Hour}, 1)
	r.SetBackends([]Backend{b.backend()})
	if !r.of(a).Draining || !r.of(a).Gone {
		t.Fatal("not drained")
	}
	r.SetBackends([]Backend{a.backend(), b.backend()})
	if r.of(a).Draining || r.of(a).Gone || !says(conns[0], "hello") {
		t.Error("still drained")
	}
}

// If a master dies during a drain, its connections are reset at once. The master is forgotten after the last one.
func TestDeathWhileDrained(t *testing.T) {
	r, a, b, conns := bothUp(t, Options{DrainTime: time.Hour}, 1)
	r.SetBackends([]Backend{b.backend()})
	a.vanish()
	if _, err := conns[0].Read(make([]byte, 1)); !errors.Is(err, syscall.ECONNRESET) {
		t.Error(err)
	}
	eventually(t, "forgotten", func() bool { return len(r.Status().Backends) == 1 })
}

// An empty list is ignored: it only means that discovery has not found a master yet.
func TestEmptyListChangesNothing(t *testing.T) {
	a := newMaster(t, "ma")
	r := start(t, Options{}, a)
	conn, _ := r.connect()
	r.SetBackends(nil)
	if r.of(a).Gone || !says(conn, "hello") {
		t.Error("the master is gone")
	}
}

// A new instance at an old master's address counts as a different master.
func TestRebuiltAtTheSameAddress(t *testing.T) {
	a := newMaster(t, "ma")
	r := start(t, Options{DrainTime: 100 * time.Millisecond}, a)
	r.state(a, Up)
	old, _ := r.connect()
	rebuilt := a.backend()
	rebuilt.Instance = "mb"
	r.SetBackends([]Backend{rebuilt})
	if _, err := old.Read(make([]byte, 1)); !errors.Is(err, io.EOF) {
		t.Error(err)
	}
	eventually(t, "only one is left", func() bool {
		all := r.Status().Backends
		return len(all) == 1 && all[0].Instance == "mb" && all[0].State == Up
	})
}

// Discovery resends its list while clients connect. This test relies on the race detector.
func TestListedAgainWhileDialing(t *testing.T) {
	r, a, b, _ := bothUp(t, Options{}, 0)
	var listing sync.WaitGroup
	for range 20 {
		listing.Go(func() {
			for range 1000 {
				r.SetBackends([]Backend{a.backend(), b.backend()})
			}
		})
		if conn, _ := r.connect(); !says(conn, "hello") {
			t.Error("no answer")
		}
		listing.Wait()
	}
}

func TestDroppedWhileDialing(t *testing.T) {
	r, _, _, _ := bothUp(t, Options{}, 0)
	all := r.order()
	r.SetBackends([]Backend{all[1].Backend})
	if r.open(all[0], &relay{}) {
		t.Error("a backend that the proxy has dropped gets a connection")
	}
}

// The proxy cannot tell an idle connection from one that waits for an answer. An API server that shuts down can.
func TestServerThatShutsDownKeepsItsConnections(t *testing.T) {
	r, a, _, conns := bothUp(t, Options{}, 1)
	a.stopping.Store(true)
	r.state(a, Unready)
	if _, name := r.connect(); name != "mb" || r.of(a).Draining {
		t.Errorf("a new connection goes to %s, and the old server has %+v; want mb, and no drain", name, r.of(a))
	}

	a.vanish()
	r.state(a, Down)
	if !says(conns[0], "the last request") {
		t.Error("the connection was closed with the server's listener")
	}
}

// The checks of a node that stalls fail for all masters, and succeed again, in any order.
func TestStalledNodeKeepsItsConnections(t *testing.T) {
	for _, order := range []string{"abAB", "abBA", "baAB", "baBA"} { // a capital is a success
		t.Run(order, func(t *testing.T) {
			r, _, _, conns := bothUp(t, Options{}, 1)
			named := map[rune]*backend{}
			r.mu.Lock()
			for _, b := range r.backends {
				b.stopChecks()
				b.since = time.Time{}
				named[rune(b.Instance[len(b.Instance)-1])] = b
				for idle := range b.relays {
					idle.lastRead.Store(0)
				}
			}
			r.mu.Unlock()

			for _, letter := range order {
				state := Down
				if unicode.IsUpper(letter) {
					state = Up
				}
				r.checked(named[unicode.ToLower(letter)], state, nil)
			}
			if !says(conns[0], "hello") {
				t.Error("the connection is reset, want it kept")
			}
		})
	}
}

package apiproxy

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"testing"
	"time"
)

// The connection is pinged between probes, so a lost master is noticed before the next probe.
func TestLostConnectionIsLookedInto(t *testing.T) {
	a := newMaster(t, "ma")
	r := start(t, Options{Interval: 50 * time.Millisecond, ReadyInterval: time.Hour}, a)
	r.state(a, Up)
	a.vanish()
	r.state(a, Down)
}

// An unanswered ping also triggers a probe.
func TestUnansweredPing(t *testing.T) {
	a := newMaster(t, "ma")
	r := start(t, Options{Interval: 50 * time.Millisecond, ReadyInterval: time.Hour, Timeout: 200 * time.Millisecond}, a)
	r.state(a, Up)
	a.freeze()
	r.state(a, Unready)
}

func TestLooksOnlyNowAndThen(t *testing.T) {
	a := newMaster(t, "ma")
	r := start(t, Options{Interval: 10 * time.Millisecond, ReadyInterval: time.Hour}, a)
	r.state(a, Up)
	eventually(t, "pings", func() bool { return a.reads.Load() > 20 })
	if n := a.looks.Load(); n != 1 {
		t.Errorf("%d looks at /readyz", n)
	}
}

// A master that closes unauthenticated connections is not probed in a loop.
func TestWaryMaster(t *testing.T) {
	a := newMaster(t, "ma")
	a.wary.Store(true)
	r := start(t, Options{Interval: time.Hour, ReadyInterval: time.Hour}, a)
	r.state(a, Up)
	time.Sleep(10 * minProbeInterval)
	if n := a.looks.Load(); n != 1 {
		t.Errorf("%d looks at /readyz", n)
	}
}

// The same master keeps the connection open if the node presents a client certificate.
func TestWaryMasterKnowsTheNode(t *testing.T) {
	a := newMaster(t, "ma")
	a.wary.Store(true)
	identity := func() *tls.Certificate { return &a.server.TLS.Certificates[0] }
	r := start(t, Options{Interval: 10 * time.Millisecond, ReadyInterval: time.Hour, Identity: identity}, a)
	r.state(a, Up)
	eventually(t, "pings", func() bool { return a.reads.Load() > 20 })
	if n := a.looks.Load(); n != 1 {
		t.Errorf("%d looks at /readyz", n)
	}
}

// A single failed probe does not change the state.
func TestOneFailure(t *testing.T) {
	a := newMaster(t, "ma")
	p := New(Options{Name: certified, Roots: a.roots, Interval: 50 * time.Millisecond, ReadyInterval: 50 * time.Millisecond})
	c := &healthCheck{address: a.listener.Addr().String(), o: &p.o}
	ctx, cancel := context.WithTimeout(t.Context(), limit)
	defer cancel()
	got := make(chan State)
	done := make(chan struct{})
	go func() {
		defer close(done)
		c.run(ctx, func(s State, _ error) { got <- s })
	}()
	if s := <-got; s != Up {
		t.Fatal(s)
	}
	a.once.Store(true)
	for a.once.Load() {
		if s := <-got; s != Up {
			t.Errorf("%s after one failure", s)
		}
	}
	a.ready.Store(false)
	for s := range got {
		if s == Unready {
			break
		}
	}
	a.ready.Store(true)
	for s := range got {
		if s == Up {
			break
		}
	}
	cancel()
	go func() {
		for range got {
		}
	}()
	<-done
	close(got)
}

// A server with a certificate from another CA does not count as a ready master.
func TestForeignAuthority(t *testing.T) {
	a := newMaster(t, "ma")
	p := New(Options{Name: certified, Roots: x509.NewCertPool})
	c := &healthCheck{address: a.listener.Addr().String(), o: &p.o}
	if _, err := c.probe(t.Context()); err == nil || stateOf(err) != Unready {
		t.Error(err)
	}
	p.o.Roots, p.o.Name = a.roots, "another.example"
	if _, err := c.probe(t.Context()); err == nil || stateOf(err) != Unready {
		t.Error(err)
	}
}

// Until the node has the cluster's CAs, a probe only needs to connect.
func TestNoAuthorityYet(t *testing.T) {
	a := newMaster(t, "ma")
	p := New(Options{Name: certified, Roots: func() *x509.CertPool { return nil }})
	c := &healthCheck{address: a.listener.Addr().String(), o: &p.o}
	if _, err := c.probe(t.Context()); err != nil {
		t.Error(err)
	}
	a.kill()
	if _, err := c.probe(t.Context()); err == nil || stateOf(err) != Down {
		t.Error(err)
	}
}

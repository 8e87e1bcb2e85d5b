package gossip

import (
	"context"
	"net/netip"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"rekindle/agent/node/peer"
)

// TestClustersNeverMix runs two clusters on one network. They share keys, and each has the other's nodes as seeds.
func TestClustersNeverMix(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t)
		everywhere := func(context.Context) (seeds []Seed) {
			for n := 1; n <= 6; n++ {
				seeds = append(seeds, Seed{address(n), "static"})
			}
			return seeds
		}
		var one, two []*node
		for n := 1; n <= 6; n++ {
			o := l.options(n)
			o.Seeds = everywhere
			if n > 3 {
				o.Cluster = "two.example"
			}
			g := l.start(o)
			if n > 3 {
				two = append(two, g)
			} else {
				one = append(one, g)
			}
		}
		defer stop(append(one, two...)...)
		l.within(time.Minute, one, "one together", func(n *node) bool { return n.living() == instances(1, 3) })
		l.within(time.Minute, two, "two together", func(n *node) bool { return n.living() == instances(4, 6) })
		time.Sleep(2*seedsInterval + time.Minute)
		var refused uint64
		for _, n := range one {
			refused += n.refusals(refusedLabel)
			if got := n.living(); got != instances(1, 3) {
				t.Errorf("%s sees %s", n.self.peer.Instance, got)
			}
		}
		if refused == 0 {
			t.Error("nothing was refused: the clusters did not meet")
		}
	})
}

// TestOtherClusterBehindOurLabel covers a node with the right label and key whose metadata names another cluster.
func TestOtherClusterBehindOurLabel(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t)
		good := l.nodes(1, 2)
		defer stop(good...)
		o := l.options(3)
		bad, err := Start(o)
		if err != nil {
			t.Fatal(err)
		}
		bad.cluster = "two.example"
		if err := bad.Update(o.Self); err != nil {
			t.Fatal(err)
		}
		stranger := &node{Gossip: bad, stop: func() { _ = bad.Close() }}
		defer stop(stranger)
		_ = bad.list.UpdateNode(time.Second)
		_, _ = bad.Join(t.Context(), []Seed{{address(1), "static"}})
		time.Sleep(time.Minute)
		for _, n := range good {
			if n.living() != instances(1, 2) {
				t.Errorf("%s sees %s", n.self.peer.Instance, n.living())
			}
		}
		if good[0].refusals(refusedCluster) == 0 {
			t.Error("nothing was refused")
		}
	})
}

func TestWrongKey(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t)
		all := l.nodes(1, 3)
		defer stop(all...)
		l.within(10*time.Second, all, "together", func(n *node) bool { return n.living() == instances(1, 3) })
		o := l.options(4)
		o.Keys = NewKeyring(time.Now())
		stranger := l.start(o)
		defer stop(stranger)
		if n, err := stranger.Join(t.Context(), []Seed{{address(1), "static"}, {address(4), "static"}}); err == nil || n != 0 {
			t.Errorf("joined %d with a key of its own", n)
		}
		// The stranger cannot decrypt the cluster's messages either.
		_ = all[1].list.SendToAddress(stranger.list.LocalNode().FullAddress(), []byte("hello"))
		time.Sleep(10 * time.Minute)
		for _, n := range all {
			if n.living() != instances(1, 3) {
				t.Errorf("%s sees %s", n.self.peer.Instance, n.living())
			}
		}
		if stranger.living() != instance(4) {
			t.Errorf("the stranger sees %s", stranger.living())
		}
		if all[0].refusals(refusedKey) == 0 || stranger.refusals(refusedKey) == 0 {
			t.Error("nothing was refused")
		}
	})
}

func TestStartRefuses(t *testing.T) {
	l := newLab(t)
	for name, change := range map[string]func(*Options){
		"no key": func(o *Options) { o.Keys = Keyring{} }, "no cluster": func(o *Options) { o.Cluster = "" },
		"a key of zeros": func(o *Options) { o.Keys.Primary.Secret = Secret{} },
		"no address":     func(o *Options) { o.Bind = netip.Addr{} },
		"nothing to advertise": func(o *Options) {
			o.Bind = netip.IPv4Unspecified()
		},
		"a port too high": func(o *Options) { o.Port = 65536 }, "a long label": func(o *Options) { o.Cluster = strings.Repeat("a", 256) },
		"no instance": func(o *Options) { o.Self.Instance = "" }, "a zone of two lines": func(o *Options) { o.Self.Zone = "a\nb" },
	} {
		o := l.options(1)
		change(&o)
		if g, err := Start(o); err == nil {
			t.Errorf("%s: started", name)
			_ = g.Close()
		}
	}
}

// TestRotation replaces the key of six nodes in three steps, staggered across the nodes. No node ever appears suspect or dead, and the old
// key is rejected at the end.
func TestRotation(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t)
		all := l.nodes(1, 6)
		defer stop(all...)
		everybody := func(n *node) bool { return n.living() == instances(1, 6) }
		l.within(10*time.Second, all, "together", everybody)
		old := l.keys
		first, err := old.WithNew(time.Now())
		if err != nil {
			t.Fatal(err)
		}
		second, _ := first.WithPrimary(first.Others[0].ID)
		third, _ := second.Without(old.Primary.ID)
		before := make([]uint64, len(all))
		for i, n := range all {
			before[i] = n.members.eventCounts()["leave"]
		}
		for step, ring := range []Keyring{first, second, third} {
			for _, n := range all {
				if err := n.SetKeys(ring); err != nil {
					t.Fatal(err)
				}
				// Probes, broadcasts and full state syncs keep working while only some nodes have the new keyring.
				if err := n.Update(withVersion(n.self.peer, string(rune('a'+step)))); err != nil {
					t.Fatal(err)
				}
				time.Sleep(20 * time.Second)
				for i, m := range all {
					if !everybody(m) || m.members.eventCounts()["leave"] != before[i] {
						t.Fatalf("step %d: %s sees %s", step+1, m.self.peer.Instance, m.living())
					}
				}
			}
			for _, n := range all {
				for _, s := range n.Peers() {
					if s.Version != string(rune('a'+step)) {
						t.Errorf("step %d: %s has not heard from %s", step+1, n.self.peer.Instance, s.Instance)
					}
				}
				if got := n.refusals(refusedKey); got > 0 {
					t.Errorf("step %d: %s refused %d", step+1, n.self.peer.Instance, got)
				}
			}
		}
		o := l.options(7) // still with the old ring
		late := l.start(o)
		defer stop(late)
		if _, err := late.Join(t.Context(), []Seed{{address(1), "static"}}); err == nil {
			t.Error("the old key still opens the door")
		}
		for _, n := range all {
			if keys := *n.authenticator.keys.Load(); len(keys) != 1 || n.authenticator.packet(packet(third.Primary, l.cluster, []byte{99})) != "" {
				t.Errorf("%s has %d keys", n.self.peer.Instance, len(keys))
			}
		}
	})
}

func withVersion(p peer.Peer, version string) peer.Peer {
	p.Version = version
	return p
}

// TestRotationInAHurry gives one node a key that the others lack. They consider it dead until it has their key again. This proves that
// TestRotation can fail.
func TestRotationInAHurry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t)
		all := l.nodes(1, 4)
		defer stop(all...)
		l.within(10*time.Second, all, "together", func(n *node) bool { return n.living() == instances(1, 4) })
		if err := all[0].SetKeys(NewKeyring(time.Now())); err != nil {
			t.Fatal(err)
		}
		l.within(time.Minute, all[1:], "without the first", func(n *node) bool { return n.state(instance(1)) == peer.Dead })
		if err := all[0].SetKeys(l.keys); err != nil {
			t.Fatal(err)
		}
		l.within(2*time.Minute, all, "together again", func(n *node) bool { return n.living() == instances(1, 4) })
	})
}

// TestKeysWhileInUse adds, reorders and removes keys while another goroutine uses them. It checks the keys after each step, and relies on
// the race detector.
func TestKeysWhileInUse(t *testing.T) {
	r := NewKeyring(time.Now())
	o, err := newAuthenticator("one", r)
	if err != nil {
		t.Fatal(err)
	}
	done := make(chan struct{})
	var using sync.WaitGroup
	using.Go(func() {
		for {
			select {
			case <-done:
				return
			default:
			}
			o.sealPacket([]byte("x"))
			o.packet([]byte("\xf4\x03onexxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxx"))
		}
	})
	for range 200 {
		a, _ := r.WithNew(time.Now())
		b, _ := a.WithNew(time.Now())
		c, _ := b.WithPrimary(b.Others[1].ID)
		d, _ := c.Without(a.Others[0].ID)
		e, _ := d.Without(r.Primary.ID)
		for _, ring := range []Keyring{a, b, c, d, e} {
			if err := o.set(ring); err != nil {
				t.Fatal(err)
			}
			keys := *o.keys.Load()
			primary, _ := newAuthenticator("one", Keyring{Primary: ring.Primary})
			if len(keys) != len(ring.all()) || primary.packet(o.sealPacket([]byte("x"))) != "" {
				t.Fatalf("%d keys, want %d", len(keys), len(ring.all()))
			}
			for _, k := range ring.Others {
				if o.packet(packet(k, "one", []byte("x"))) != "" {
					t.Fatalf("key %s is missing", k.ID)
				}
			}
		}
		r = e
	}
	close(done)
	using.Wait()
}

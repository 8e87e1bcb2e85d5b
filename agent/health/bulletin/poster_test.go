package bulletin

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"reflect"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"

	"rekindle/agent/controlplane/nodecontroller"
	"rekindle/agent/node"
	"rekindle/agent/node/peer"
	"rekindle/agent/status"
	"rekindle/agent/status/reasons"
	"rekindle/agent/store"
)

// writes is a store that records the keys of its writes.
type writes struct {
	store.Records
	mu     sync.Mutex
	keys   []string
	denied bool
}

func (*writes) Get(context.Context, string) ([]byte, store.Version, error) {
	return nil, "", store.ErrAbsent
}

func (w *writes) Put(_ context.Context, key string, _ []byte, _ store.Version) (store.Version, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.keys = append(w.keys, filepath.Base(key))
	if w.denied {
		return "", store.ErrDenied
	}
	return "1", nil
}

// during returns the writes while d passes.
func (w *writes) during(d time.Duration) []string {
	time.Sleep(d)
	synctest.Wait()
	w.mu.Lock()
	defer w.mu.Unlock()
	keys := w.keys
	w.keys = nil
	return keys
}

// start runs an agent's Poster on the disk at root.
func start(t *testing.T, root string, to *writes) (p *Poster, stop func()) {
	p = &Poster{Base: node.New(root, "test", nil, slog.New(slog.DiscardHandler), false)}
	p.Recorder = status.NewRecorder(filepath.Join(root, "status.json"), "test", nil)
	p.SetStore(to, "i-1")

	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() { p.Run(ctx) })
	return p, func() {
		cancel()
		running.Wait()
		if err := p.Recorder.Close(); err != nil {
			t.Error(err)
		}
	}
}

func TestAMinionPostsOnlyTrouble(t *testing.T) {
	root := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		to := new(writes)
		p, stop := start(t, root, to)
		expect := func(what string, d time.Duration, want ...string) {
			t.Helper()
			if got := to.during(d); !slices.Equal(got, want) {
				t.Errorf("%s: got the writes %v, want %v", what, got, want)
			}
		}

		expect("a boot", slowBoot/2)
		p.Recorder.Ready()
		expect("a ready node", time.Hour)
		p.Recorder.Degrade(errors.New("a restart"))
		expect("a short degradation", degradedLong/2)
		expect("a long one", degradedLong, "i-1.json")
		expect("its renewal", TroubleInterval, "i-1.json")
		stop()

		p, stop = start(t, root, to)
		defer stop()
		p.Recorder.Ready()
		expect("the next agent", time.Hour, "i-1.recovered.json")
		p.Recorder.Fail(errors.New("no unit"))
		expect("a failure", 2*lookInterval, "i-1.json")
	})
}

// Other masters end a condemned machine whose bulletin stops.
func TestAServerPostsWhileItEnds(t *testing.T) {
	root := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		to := new(writes)
		p, stop := start(t, root, to)
		defer stop()
		p.Serve(true)
		p.Recorder.Ready()
		p.Ending.Store(true)

		for range 20 {
			if got := to.during(serverLasts / 2); len(got) == 0 {
				t.Fatalf("got no write in %s, want one", serverLasts/2)
			}
		}
	})
}

func TestAServerKnowsWhetherItsBulletinsArrive(t *testing.T) {
	root := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		to := new(writes)
		p, stop := start(t, root, to)
		defer stop()
		p.Serve(true)

		for _, denied := range []bool{true, false, true, false} {
			to.mu.Lock()
			to.denied = denied
			to.mu.Unlock()
			to.during(serverLasts + time.Second)
			if p.Arrives() == denied {
				t.Errorf("while denied is %t: got Arrives %t, want the opposite", denied, p.Arrives())
			}
		}
	})
}

func TestWritesAreLimited(t *testing.T) {
	for name, c := range map[string]struct {
		server, flaps, denied bool
		least, most           int // in an hour
	}{
		"an idle server":          {server: true, least: 160, most: 181},
		"a minion that flaps":     {flaps: true, least: 12, most: 20},
		"a server that flaps":     {server: true, flaps: true, least: 200, most: 290},
		"a store that denies all": {flaps: true, denied: true, least: 12, most: 20},
	} {
		root := t.TempDir()
		synctest.Test(t, func(t *testing.T) {
			to := &writes{denied: c.denied}
			p, stop := start(t, root, to)
			defer stop()
			p.Recorder.Ready()
			if c.server {
				p.Serve(true)
			}

			count := 0
			for i := range 1200 {
				if c.flaps {
					p.Recorder.Fail(reasons.Fail([]reasons.Reason{reasons.DiskFull, reasons.UnitFailed}[i%2], "", errors.New("broken")))
				}
				count += len(to.during(3 * time.Second))
			}
			if count < c.least || count > c.most {
				t.Errorf("%s: %d writes in an hour, want %d to %d", name, count, c.least, c.most)
			}
		})
	}
}

// Each minion claims an agent version of its own.
func TestNodeCountsStaySmall(t *testing.T) {
	nodes := &Nodes{All: map[string]*corev1.Node{}, Instances: map[string]nodecontroller.Identity{}}
	peers := []peer.Status{{Peer: peer.Peer{Instance: "i-old", API: peer.Healthy}, State: peer.Dead}}
	for i := range 1000 {
		name := fmt.Sprint("node-", i)
		nodes.All[name], nodes.Instances[name] = new(corev1.Node), nodecontroller.Identity{Role: "minion"}
		peers = append(peers, peer.Status{Peer: peer.Peer{Node: name, Role: "master", Version: name}, State: peer.Alive})
	}

	c := Count(peers, nodes)
	total := 0
	for _, g := range c.Groups {
		total += g.Count
		if g.Role == "master" || g.State != NotReady || len(g.Names) != min(g.Count, maxNames) {
			t.Errorf("got %+v, want minions that are not ready, with their first names", g)
		}
	}
	if total != 1000 || len(c.Groups) != maxGroups+1 || !slices.Equal(c.Unreachable, []string{"i-old"}) {
		t.Errorf("got %d nodes in %d groups, and %v unreachable; want 1000 in %d, and i-old", total, len(c.Groups), c.Unreachable, maxGroups+1)
	}
}

func TestNodeCountsNameReadyNodesThatRefusePods(t *testing.T) {
	nodes := &Nodes{All: map[string]*corev1.Node{}}
	for name, condition := range map[string]corev1.NodeCondition{
		"disk":   {Type: corev1.NodeDiskPressure, Status: corev1.ConditionTrue},
		"pids":   {Type: corev1.NodePIDPressure, Status: corev1.ConditionTrue},
		"memory": {Type: corev1.NodeMemoryPressure, Status: corev1.ConditionTrue},
		"well":   {Type: corev1.NodeDiskPressure, Status: corev1.ConditionFalse},
	} {
		conditions := []corev1.NodeCondition{{Type: corev1.NodeReady, Status: corev1.ConditionTrue}, condition}
		nodes.All[name] = &corev1.Node{Status: corev1.NodeStatus{Conditions: conditions}}
	}

	want := []Group{{State: Ready, Count: 2, Names: []string{"disk", "pids"}, Pressure: true}, {State: Ready, Count: 2}}
	if got := Count(nil, nodes).Groups; !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

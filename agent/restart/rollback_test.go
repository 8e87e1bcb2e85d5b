package restart

import (
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"testing"
	"time"

	"rekindle/agent/assets"
	"rekindle/agent/config"
	"rekindle/agent/node"
	"rekindle/agent/nodes"
	"rekindle/agent/plan"
	"rekindle/agent/rollout"
	"rekindle/agent/store"
)

// published is a store with one file, and a node that reads it as the agent does.
type published struct {
	t      *testing.T
	target *store.Dir
	a      *Coordinator
	active map[string]string
	n      *node.Node
}

func newPublished(t *testing.T) *published {
	p := &published{t: t, target: store.NewPublicDir(filepath.Join(t.TempDir(), "store")), active: map[string]string{"kubelet.service": "active"}}
	p.a = &Coordinator{Base: node.New(t.TempDir(), "", units{active: p.active}, slog.New(slog.DiscardHandler), false)}
	return p
}

func (p *published) publish(content string) {
	p.t.Helper()
	dir := p.t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, node.ClusterFile), []byte(content), 0o600); err != nil {
		p.t.Fatal(err)
	}
	if _, err := assets.Publish(p.t.Context(), assets.PublishOptions{Dir: dir, Target: p.target}); err != nil {
		p.t.Fatal(err)
	}
}

// begin simulates an agent restart and returns the cluster file that the agent reads.
func (p *published) begin() string {
	p.t.Helper()
	objects, err := assets.Open(p.t.Context(), assets.Options{Sources: []assets.Source{p.target}, CacheDir: filepath.Join(p.a.Host.Root(), node.CacheDir), Refused: p.a.Refused()})
	if err != nil {
		p.t.Fatal(err)
	}
	p.a.RestartAgent.Store(false)
	p.n = &node.Node{Inputs: &node.Inputs{Objects: objects, Records: store.NewDir(p.t.TempDir())}, Want: &plan.Plan{
		Units: []plan.Unit{{Name: "kubelet.service", Exclusive: true, State: plan.Started}}}}
	p.n.Config = config.Config{Timeouts: config.Timeouts{Turn: time.Minute, Unit: 20 * time.Second}}
	data, err := objects.Read(p.t.Context(), node.ClusterFile)
	if err != nil {
		p.t.Fatal(err)
	}
	return string(data)
}

func (p *published) reads(want string) {
	p.t.Helper()
	if got := p.begin(); got != want {
		p.t.Fatalf("it reads %q, want %q", got, want)
	}
}

func (p *published) wellWith() {
	p.t.Helper()
	if err := p.a.acceptEdition(p.t.Context(), p.n); err != nil {
		p.t.Fatal(err)
	}
}

// A node rolls back an edition that makes it unhealthy and stays there until another one is published. After that, it retries the bad
// edition if it is published again.
func TestGoesBack(t *testing.T) {
	p := newPublished(t)
	ctx, sick := t.Context(), errors.New("unknown flag")
	p.publish("good")
	p.reads("good")
	p.a.beginTrial(ctx, p.n, nil)
	if p.a.RollBack(ctx, p.n, sick); p.a.RestartAgent.Load() {
		t.Error("it goes back from the first thing that it ever ran")
	}
	p.wellWith()

	p.publish("bad")
	p.reads("bad")
	if p.a.RollBack(ctx, p.n, sick); p.a.RestartAgent.Load() {
		t.Error("it goes back from what it has not tried")
	}
	p.a.beginTrial(ctx, p.n, p.a.healthyComponents(ctx, p.n))
	p.a.RollBack(ctx, p.n, sick)
	if !p.a.RestartAgent.Load() {
		t.Fatal("it does not go back")
	}
	if refusal := p.a.refusal(p.n); refusal.Of != Edition(p.n.Objects) || refusal.Why == "" {
		t.Errorf("the others are told %+v", refusal)
	}
	bad := Edition(p.n.Objects)
	for range 2 {
		p.reads("good")
		p.wellWith()
		if refusal := p.a.refusal(p.n); refusal.Of != bad || Newest(p.n.Objects) != bad {
			t.Errorf("the others are told %+v, and %s is published", refusal, Newest(p.n.Objects))
		}
	}

	p.publish("mended")
	p.reads("mended")
	if refusal := p.a.refusal(p.n); refusal != (nodes.Refusal{}) {
		t.Errorf("the others are told %+v", refusal)
	}
	p.a.beginTrial(ctx, p.n, nil)
	p.wellWith()
	p.publish("bad")
	p.reads("bad")
}

// An agent that exited while its node was unhealthy detects that on its next start.
func TestGoesBackLater(t *testing.T) {
	p := newPublished(t)
	ctx := t.Context()
	p.publish("good")
	p.reads("good")
	p.wellWith()
	p.publish("bad")
	p.reads("bad")
	p.a.beginTrial(ctx, p.n, p.a.healthyComponents(ctx, p.n))

	p.active["kubelet.service"] = "activating"
	p.reads("bad")
	err := p.a.acceptEdition(ctx, p.n)
	if err == nil {
		t.Fatal("it is well")
	}
	if p.a.rollBackOverdue(ctx, p.n, err); p.a.RestartAgent.Load() {
		t.Error("it goes back at once")
	}
	late := p.a.lastTrial()
	late.Since = late.Since.Add(-30 * time.Second)
	if err := p.a.saveTrial(ctx, late); err != nil {
		t.Fatal(err)
	}
	p.a.rollBackOverdue(ctx, p.n, err)
	p.reads("good")
}

// A node waiting for its turn reverts to its previous edition as soon as another node rolls back, and reports that node's reason.
func TestHoldsBack(t *testing.T) {
	p := newPublished(t)
	p.publish("good")
	p.reads("good")
	const why = "i-1 was not well with it"
	if p.a.holdBack(t.Context(), p.n, why) {
		t.Error("it has nothing to go back to")
	}
	p.wellWith()
	p.publish("bad")
	p.reads("bad")
	if !p.a.holdBack(t.Context(), p.n, why) || p.a.refusal(p.n).Why != why {
		t.Errorf("it says %+v", p.a.refusal(p.n))
	}
	p.reads("good")
}

func TestEtcdReturns(t *testing.T) {
	servers := func(versions ...string) rollout.Record {
		r := rollout.Record{Servers: map[string]rollout.Server{}}
		for i, v := range versions {
			r.Servers[[]string{"own", "b", "c"}[i]] = rollout.Server{Etcd: v}
		}
		return r
	}
	for name, c := range map[string]struct {
		record  rollout.Record
		serves  bool
		returns bool
	}{
		"a patch release":                {servers("3.6.11"), true, true},
		"alone, and it served":           {servers("3.5.36"), true, false},
		"alone, and it never started":    {servers("3.5.36"), false, true},
		"the first of three":             {servers("3.5.36", "3.5.36", "3.5.36"), true, true},
		"the last of three":              {servers("3.5.36", "3.6.17", "3.6.17"), true, false},
		"the last of three, not started": {servers("3.5.36", "3.6.17", "3.6.17"), false, true},
		"nobody wrote down what it ran":  {rollout.Record{}, false, false},
	} {
		if err := checkEtcdDowngrade(c.record, "own", "3.6.17", c.serves); (err == nil) != c.returns {
			t.Errorf("%s: %v", name, err)
		}
	}
}

package simulation

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"rekindle/agent/assets"
	"rekindle/agent/config"
	"rekindle/agent/health/readiness"
	"rekindle/agent/rollout/choice"
	"rekindle/agent/rollout/decision"
	"rekindle/agent/rollout/follower"
	"rekindle/agent/rollout/memory"
	"rekindle/agent/rollout/record"
	"rekindle/agent/versions"
)

// herd runs the real Follower on every node, and the real Decide every five seconds. Publication 1 is stable at first.
type herd struct {
	*testing.T
	record  record.Record
	newest  assets.Publication
	limits  config.Rollout // the masters'
	nodes   []*herdNode
	answers map[string]record.Answer
}

type herdNode struct {
	herd       *herd
	name, role string
	pool       string
	follower   *follower.Follower
	limits     config.Rollout
	report     record.NodeReport
	began      time.Time
	waits      string // as its status says

	runs   string
	cached []string  // the publications whose assets it keeps
	since  time.Time // when its plan last changed

	same      []string           // publications that leave its plan as it is
	fault     *readiness.Failure // of all publications but the first
	after     time.Duration      // when the fault shows
	unusable  bool               // it cannot fetch
	blocked   bool               // its drain does not end
	movesData bool               // see Change
	ahead     bool               // see Request
	notReady  bool
	stopped   bool
	harmed    bool
}

func inHerd(t *testing.T, masters, minions int, story func(*herd)) {
	t.Run("", func(t *testing.T) { playHerd(t, masters, minions, story) }) // a failed bubble ends its test
}

func playHerd(t *testing.T, masters, minions int, story func(*herd)) {
	synctest.Test(t, func(t *testing.T) {
		f := &herd{T: t, newest: numbered(1), limits: config.Default().Rollout, answers: map[string]record.Answer{}}
		f.record.Running.Servers = map[string]versions.Server{}
		for i := range masters {
			f.launch(fmt.Sprint("master-", i), "master")
		}
		for i := range minions {
			f.launch(fmt.Sprintf("minion-%04d", i), "minion")
		}
		f.run(10 * time.Second)
		story(f)
	})
}

// launch starts a node of a group, which is a role or "role/pool".
func (f *herd) launch(name, group string) *herdNode {
	role, pool, _ := strings.Cut(group, "/")
	n := &herdNode{herd: f, name: name, role: role, pool: pool, limits: config.Default().Rollout}
	n.start(memory.Memory{})
	f.nodes = append(f.nodes, n)
	if role == "master" {
		f.record.Running.Servers[name] = versions.Server{Kubernetes: "1.36.8", Seen: time.Now()}
	}
	return n
}

func (n *herdNode) start(m memory.Memory) {
	n.follower = &follower.Follower{Machine: n, Cluster: n, Memory: m, Logger: slog.New(slog.DiscardHandler), Save: func(context.Context, memory.Memory) error { return nil }}
	n.follower.Show = func(now follower.Status) { n.waits = now.Waits }
	n.runs, n.since = n.follower.Choose(n.herd.Context(), n.herd.view(), choice.Node{Role: n.role, Pool: n.pool, Arch: "amd64", Server: n.role == "master"}), time.Now()
	n.follower.Loaded(assets.Publication{ID: n.runs}, n.name, config.Default().Timeouts.Unit)
}

func (f *herd) view() record.View { return record.View{Newest: f.newest, Record: f.record} }

func (f *herd) terminate(n *herdNode) {
	f.nodes = slices.DeleteFunc(f.nodes, func(other *herdNode) bool { return other == n })
	delete(f.record.Running.Servers, n.name)
}

func (f *herd) run(d time.Duration) {
	for end := time.Now().Add(d); time.Now().Before(end); time.Sleep(tick) {
		workers, revision := map[string]record.NodeReport{}, f.record.Revision
		for _, n := range f.nodes {
			if !n.stopped {
				n.follower.Up()
				if _, err := n.follower.Step(f.Context()); errors.Is(err, follower.ErrRestart) {
					n.start(n.follower.Memory)
				}
			}
			if r := n.report; n.role != "master" {
				r.Began, r.Silent, r.Down = n.began, n.stopped, r.Down || n.stopped || n.notReady
				if n.blocked && f.answers[n.name].Granted {
					r.Draining = "a budget keeps shop/web"
				}
				workers[n.name] = r
			}
		}
		for _, n := range f.nodes {
			if n.role == "master" {
				f.record, f.answers = decision.Decide(f.record, decision.Input{Instance: n.name, Own: n.report, Newest: f.newest, Workers: workers,
					Nodes: len(f.nodes), Limits: f.limits}, time.Now())
			}
		}
		for _, n := range f.nodes {
			if f.record.Revision != revision {
				n.follower.Notify(true)
			}
		}
	}
}

func (f *herd) count(is func(*herdNode) bool) int {
	return len(slices.DeleteFunc(slices.Clone(f.nodes), func(n *herdNode) bool { return !is(n) }))
}

func (f *herd) says(role string) string {
	r := f.record.Roles[role]
	return fmt.Sprintf("%s: %s, stable %s, done %d, waiting %d, %q", role, r.State, r.Stable, r.Done, r.Waiting, r.Why)
}

func (n *herdNode) Prepare(_ context.Context, id string) (follower.Change, error) {
	if n.unusable {
		return follower.Change{}, errors.New("no space left on device")
	}
	change := follower.Change{What: "kubelet.service", Ahead: n.ahead, MovesData: n.movesData,
		Rollout: n.limits, Limit: config.Default().Timeouts.Unit}
	if slices.Contains(n.same, id) {
		change.What = ""
	}
	return change, nil
}

func (n *herdNode) Apply(_ context.Context, id string, _ bool) error {
	if n.runs = id; !slices.Contains(n.same, id) {
		n.since = time.Now()
	}
	return nil
}

func (n *herdNode) broken() bool {
	return n.fault != nil && n.runs != numbered(1).ID && time.Since(n.since) >= n.after
}

func (n *herdNode) Check(context.Context) []readiness.Failure {
	if n.notReady {
		return []readiness.Failure{{Component: readiness.ComponentNode}}
	}
	if !n.broken() {
		return nil
	}
	failure := *n.fault
	if n.harmed = true; failure.Starts > 0 { // a container that exits every ten seconds
		failure.Starts += int((time.Since(n.since) - n.after) / (10 * time.Second))
	}
	return []readiness.Failure{failure}
}

func (n *herdNode) Look(context.Context, string) (record.View, error) { return n.herd.view(), nil }

func (n *herdNode) Lock(context.Context, string, bool) (func(), error) { return func() {}, nil }

func (n *herdNode) Settle(_ context.Context, keep ...string) error {
	n.cached = keep
	return nil
}

func (n *herdNode) Report(_ context.Context, r record.NodeReport, _ record.View) record.Answer {
	answered := r.Request != nil && r.Request == n.report.Request
	n.report = r
	if !answered || n.blocked || !n.herd.answers[n.name].Granted {
		n.began = time.Time{}
		return record.Answer{}
	}
	if n.began.IsZero() {
		n.began = time.Now()
	}
	return record.Answer{Granted: true}
}

func numbered(serial int) assets.Publication {
	return assets.Publication{ID: fmt.Sprint("publication", serial), Serial: serial}
}

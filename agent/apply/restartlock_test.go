package apply_test

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"rekindle/agent/apply"
	"rekindle/agent/config"
	"rekindle/agent/plan"
)

// story records restart lock operations, writes and systemd jobs in order.
type story struct {
	apply.Host
	*units
	events  []string
	take    error // taking the lock fails with this error
	wait    bool  // taking the lock blocks
	end     func(ctx context.Context, err error) error
	outcome error
	taken   bool
}

func (s *story) note(event string) { s.events = append(s.events, event) }

func (s *story) Write(ctx context.Context, files ...apply.File) ([]string, error) {
	written, err := s.Host.Write(ctx, files...)
	for _, p := range written {
		if p != apply.RecordPath && p != apply.OriginalsPath {
			s.note("write " + p)
		}
	}
	return written, err
}

func (s *story) Do(ctx context.Context, verb, name string) error {
	s.note(verb + " " + name)
	return s.units.Do(ctx, verb, name)
}

func (s *story) Take(ctx context.Context, what []string) (func(context.Context, error) error, error) {
	s.note("take " + strings.Join(what, " "))
	if s.wait {
		<-ctx.Done()
		return nil, context.Cause(ctx)
	}
	if s.take != nil {
		return nil, s.take
	}
	s.taken = true
	return func(ctx context.Context, err error) error {
		if !s.taken {
			s.note("ended twice")
		}
		s.taken, s.outcome = false, err
		s.note("done")
		if s.end != nil {
			return s.end(ctx, err)
		}
		return err
	}, nil
}

// told returns the events since the last call.
func (s *story) told() []string {
	events := s.events
	s.events = nil
	return events
}

const etcdUnit = "/etc/systemd/system/etcd.service"

// shared returns a node with a unit and a static pod that the rest of the cluster depends on.
func shared(t *testing.T) (*node, *plan.Plan, *story) {
	t.Helper()
	n := newNode(t)
	s := &story{Host: n.host, units: n.units}
	n.Engine = n.engine(s, s)
	n.RestartLock, n.Placed = s, func() { s.note("placed") }
	p := authorized(&plan.Plan{
		Files: []plan.File{
			{Path: etcdUnit, Content: "[Service]\n"},
			{Path: "/etc/systemd/system/kubelet.service", Content: "[Service]\n"},
			{Path: "/etc/etcd.conf", Content: "1"},
			{Path: manifest, Content: "pod @inputs@", Inputs: []string{caCrt}, Exclusive: "kubelet.service"},
			{Path: "/etc/motd", Content: "1"},
		},
		Units: []plan.Unit{
			{Name: "etcd.service", State: plan.Started, Inputs: []string{"/etc/etcd.conf"}, Exclusive: true},
			{Name: "kubelet.service", State: plan.Started},
		},
	})
	n.apply(p)
	n.want("a first boot", s.told(),
		"write "+caKey, "write "+caCrt, "write "+serverKey, "write "+serverCrt, "write "+adminConf,
		"write /etc/etcd.conf", "write "+manifest, "write /etc/motd", "write "+etcdUnit, "write /etc/systemd/system/kubelet.service",
		"placed", "start etcd.service", "start kubelet.service")
	return n, p, s
}

func TestTurns(t *testing.T) {
	for name, c := range map[string]struct {
		change func(n *node, p *plan.Plan)
		want   []string
	}{
		"nothing": {func(*node, *plan.Plan) {}, []string{"placed"}},
		"renewal": {
			func(n *node, _ *plan.Plan) { n.certs.age(serverCrt) },
			[]string{"write " + serverKey, "write " + serverCrt, "placed"},
		},
		"another file": {func(_ *node, p *plan.Plan) { p.Files[4].Content = "2" }, []string{"write /etc/motd", "placed"}},
		"another unit": {
			func(_ *node, p *plan.Plan) { p.Files[1].Content = "[Service]\nX=1\n" },
			[]string{"write /etc/systemd/system/kubelet.service", "placed", "restart kubelet.service"},
		},
		"file": {
			func(_ *node, p *plan.Plan) { p.Files[3].Content = "pod 2" },
			[]string{"take " + manifest, "write " + manifest, "placed", "done"},
		},
		"its inputs": {
			func(n *node, _ *plan.Plan) { n.certs.authorities["etcd"]++ },
			[]string{
				"take " + manifest, "write " + caKey, "write " + caCrt, "write " + serverKey, "write " + serverCrt,
				"write " + adminConf, "write " + manifest, "placed", "done",
			},
		},
		"file that is new": {
			func(_ *node, p *plan.Plan) {
				p.Files = append(p.Files, plan.File{Path: "/etc/kubernetes/manifests/b.yaml", Exclusive: "kubelet.service"})
			},
			[]string{"write /etc/kubernetes/manifests/b.yaml", "placed"},
		},
		"file of a unit that does not run": {
			func(n *node, p *plan.Plan) {
				p.Files[3].Content = "pod 2"
				n.units.active["kubelet.service"] = "inactive"
			},
			[]string{"write " + manifest, "placed", "start kubelet.service"},
		},
		"file's mode": {func(_ *node, p *plan.Plan) { p.Files[3].Mode = 0o600 }, []string{"placed"}},
		"unit": {
			func(_ *node, p *plan.Plan) { p.Files[2].Content = "2" },
			[]string{"take etcd.service", "write /etc/etcd.conf", "placed", "restart etcd.service", "done"},
		},
		"unit that was edited": { // the digest has not changed since the unit started
			func(n *node, _ *plan.Plan) {
				_, err := n.host.Write(n.t.Context(), apply.File{Path: "/etc/etcd.conf", Mode: 0o644, Content: []byte("theirs")})
				must(n.t, err)
			},
			[]string{"take etcd.service", "write /etc/etcd.conf", "placed", "restart etcd.service", "done"},
		},
		"unit that only reloads": {
			func(_ *node, p *plan.Plan) { p.Files[2].Content = "2"; p.Units[0].Reload = true },
			[]string{"write /etc/etcd.conf", "placed", "reload etcd.service"},
		},
		"unit that does not run": {
			func(n *node, p *plan.Plan) { p.Files[2].Content = "2"; n.units.active["etcd.service"] = "failed" },
			[]string{"write /etc/etcd.conf", "placed", "start etcd.service"},
		},
		"all": {
			func(_ *node, p *plan.Plan) { p.Files[2].Content, p.Files[3].Content = "2", "pod 2" },
			[]string{"take etcd.service " + manifest, "write /etc/etcd.conf", "write " + manifest, "placed", "restart etcd.service", "done"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			n, p, s := shared(t)
			c.change(n, p)
			_, err := n.Preview(t.Context(), p)
			must(t, err)
			n.want("preview", s.told())
			n.apply(p)
			n.want("story", s.told(), c.want...)
			n.settled(p)
			n.want("again", s.told(), "placed")
			if s.taken || s.outcome != nil {
				t.Errorf("taken %v, outcome %v", s.taken, s.outcome)
			}
		})
	}
}

// Nothing is written if the agent stops while it waits for the restart lock.
func TestInterruptedTurn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, p, s := shared(t)
		s.wait = true
		p.Files[2].Content, p.Files[4].Content = "2", "2"
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		report, err := n.Apply(ctx, p)
		if !errors.Is(err, context.DeadlineExceeded) || errors.Is(err, apply.ErrNoRestartLock) || !report.Empty() {
			t.Errorf("%v, %q", err, lines(report))
		}
		n.want("story", s.told(), "take etcd.service")
	})
}

// The restart lock is told the outcome of the apply exactly once, whatever that outcome is.
func TestTurnEnds(t *testing.T) {
	sick := errors.New("etcd does not answer")
	for name, c := range map[string]struct {
		spoil   func(n *node, s *story, cancel func())
		outcome string // the error passed to the restart lock
		want    []string
	}{
		"unhealthy": {
			func(_ *node, s *story, _ func()) { s.end = func(context.Context, error) error { return sick } },
			"", []string{"apply: turn: etcd does not answer; 2 changes"},
		},
		"failed restart": {
			func(n *node, _ *story, _ func()) { n.units.broken["etcd.service"] = errors.New("exit 1") },
			"exit 1", []string{"apply: units: unit etcd.service: restart: exit 1"},
		},
		"failed restart, unhealthy": {
			func(n *node, s *story, _ func()) {
				n.units.broken["etcd.service"] = errors.New("exit 1")
				s.end = func(context.Context, error) error { return sick }
			},
			"exit 1", []string{"apply: units: ", "exit 1", "etcd does not answer"},
		},
		"failed restart, forgiven": {
			func(n *node, s *story, _ func()) {
				n.units.broken["etcd.service"] = errors.New("exit 1")
				s.end = func(context.Context, error) error { return nil }
			},
			"exit 1", []string{"apply: units: ", "exit 1"},
		},
		"failed write": {
			func(n *node, s *story, _ func()) { n.Host = &faulty{Host: s, Units: n.units, at: 4} },
			"fault", []string{"apply: files: fault"},
		},
		"interrupted": {
			func(n *node, _ *story, cancel func()) { n.Placed = cancel },
			"canceled", []string{"apply: units: context canceled"},
		},
		"panic": {
			func(n *node, _ *story, _ func()) { n.Placed = func() { panic(sick) } },
			"aborted unexpectedly", nil,
		},
	} {
		t.Run(name, func(t *testing.T) {
			n, p, s := shared(t)
			p.Files[2].Content = "2"
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			c.spoil(n, s, cancel)
			err := func() (err error) {
				defer func() {
					if r := recover(); r != nil && c.want != nil {
						panic(r)
					}
				}()
				_, err = n.Apply(ctx, p)
				return err
			}()
			for _, want := range c.want {
				if _, ok := errors.AsType[*apply.Error](err); !ok || strings.Count(errText(err), want) != 1 {
					t.Errorf("%q once in: %v", want, err)
				}
			}
			if events := s.told(); slices.Index(events, "done") != len(events)-1 || s.taken {
				t.Errorf("the turn did not end, once and last: %q", events)
			}
			if got := errText(s.outcome); !strings.Contains(got, c.outcome) || (got == "") != (c.outcome == "") {
				t.Errorf("the turn was told %q", got)
			}
		})
	}
}

// The wait for health after a restart times out at its deadline, which a short timeouts.turn does not bring below the time to settle.
func TestTurnEndIsBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, p, s := shared(t)
		n.Timeouts = config.Timeouts{Turn: 10 * time.Second, Unit: 50 * time.Second}
		s.end = func(ctx context.Context, _ error) error { <-ctx.Done(); return context.Cause(ctx) }
		p.Files[2].Content = "2"
		began := time.Now()
		_, err := n.Apply(t.Context(), p)
		if took := time.Since(began); took != 2*time.Minute || !strings.Contains(errText(err), "turn: end: timed out after 2m0s") {
			t.Errorf("after %s: %v", took, err)
		}
	})
}

package etcd

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"sigs.k8s.io/yaml"

	"rekindle/agent/etcd/peers"
	"rekindle/agent/plan"
	"rekindle/agent/store/storekey"
)

// joined joins a manually driven agent (see hand) to the cluster and returns its etcd configuration.
func joined(t *testing.T, w *world, a *agent) map[string]any {
	t.Helper()
	text, err := a.reconciler.Prepare(w.ctx, a.member)
	if err != nil {
		w.locked(func() { w.fail("%v", err) })
		return nil
	}
	var config map[string]any
	if err := yaml.Unmarshal(text, &config); err != nil {
		w.locked(func() { w.fail("%v", err) })
	}
	return config
}

// A joining member is added to the record before it is added to etcd. Its initial-cluster lists all members, with itself last.
func TestJoin(t *testing.T) {
	simulate(t, 1, quiet, func(w *world) {
		w.lived(2, 0)
		a := w.hand()
		config := joined(t, w, a)
		var urls []string
		for _, m := range w.record.Members {
			urls = append(urls, m.Name+"="+m.PeerURL)
		}
		for key, want := range map[string]any{
			"name": "i-hand", "initial-cluster": strings.Join(urls, ","), "initial-cluster-state": "existing", "initial-cluster-token": w.record.Token,
			"initial-advertise-peer-urls": "https://i-hand.etcd.test:2380", "advertise-client-urls": "https://i-hand.etcd.test:2379",
			"strict-reconfig-check": true, "data-dir": "/var/lib/etcd/data", "quota-backend-bytes": 8.0,
		} {
			if config[key] != want {
				t.Errorf("%s is %v, want %v", key, config[key], want)
			}
		}
		if marker := a.n.volume.marker; marker == nil || marker.Fresh || marker.Member != "i-hand" || marker.Instance != "i-hand" {
			t.Errorf("marker %+v", marker)
		}
		names := strings.Join(a.names, " ") // all operations, in order
		if ahead, asked := strings.Index(names, "put "+storekey.Lineage(simCluster)), strings.Index(names, "add https"); ahead < 0 || ahead > asked {
			t.Errorf("etcd was asked before the record said so: %s", names)
		}
	})
}

// unpublished is a cluster in which one member has not yet published its name and its client URLs.
type unpublished struct {
	peers.Cluster
	name string
}

func (u unpublished) View(ctx context.Context) (peers.View, error) {
	view, err := u.Cluster.View(ctx)
	for i, m := range view.Members {
		if m.Name == u.name {
			view.Members[i].Name, view.Members[i].ClientURLs = "", nil
		}
	}
	return view, err
}

// etcd promotes a learner that has not published its name yet, and refuses an initial-cluster that lacks any member.
func TestJoinBesideAVoterWithoutAName(t *testing.T) {
	simulate(t, 1, quiet, func(w *world) {
		w.lived(2, 0)
		a, last := w.hand(), w.record.Members[1]
		dial := a.reconciler.Query.Dial
		a.reconciler.Query.Dial = func(ctx context.Context, member plan.Etcd, endpoints []peers.Endpoint) (peers.Cluster, error) {
			cluster, err := dial(ctx, member, endpoints)
			return unpublished{Cluster: cluster, name: last.Name}, err
		}

		got, _ := joined(t, w, a)["initial-cluster"].(string)
		if want := last.Name + "=" + last.PeerURL; !strings.Contains(got, want) {
			t.Errorf("initial-cluster is %s, want it to have %s", got, want)
		}
	})
}

// The dead member is removed before the new one is added, in separate steps. Four voters tolerate no more failures than three.
func TestJoinInThePlaceOfTheDead(t *testing.T) {
	simulate(t, 1, quiet, func(w *world) {
		w.lived(3, 0)
		dead := w.masters()[1]
		w.end([]*node{dead})
		a := w.hand()
		joined(t, w, a)
		var members []string
		for _, m := range w.record.Members {
			members = append(members, m.Name)
		}
		steps := w.steps("i-hand")
		without := strings.Join(members[:2], " ")
		if len(steps) != 3 || !strings.HasSuffix(steps[0], "; remove "+dead.name+" by i-hand") || steps[1] != without ||
			steps[2] != without+" i-hand(learner); add i-hand by i-hand" {
			t.Errorf("steps %q", steps)
		}
	})
}

// etcd refuses to add a member while a voter is unreachable. A node that is already joining removes the dead voter as soon as EC2 reports
// it gone.
func TestJoinBeforeTheDeadAreKnown(t *testing.T) {
	for name, c := range map[string]struct {
		hide, show func(w *world, dead *node)
	}{
		"EC2 is silent":       {func(w *world, _ *node) { w.faults.ec2 = 1 }, func(w *world, _ *node) { w.faults.ec2 = 0 }},
		"it is shutting down": {func(_ *world, dead *node) { dead.state = "shutting-down" }, func(_ *world, dead *node) { dead.state = "terminated" }},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, 1, quiet, func(w *world) {
				w.lived(3, 0)
				dead := w.masters()[1]
				w.end([]*node{dead})
				w.locked(func() { c.hide(w, dead) })
				a := w.hand()
				var ended time.Time
				w.wg.Go(func() {
					joined(t, w, a)
					w.locked(func() { ended = time.Now() })
				})
				w.pass(30 * time.Second)
				if steps := w.steps("i-hand"); len(steps) != 1 || !strings.HasSuffix(steps[0], "; add i-hand by i-hand") {
					t.Errorf("steps %q before anybody knows", steps)
				}
				known := time.Now()
				w.locked(func() { c.show(w, dead) })
				w.pass(time.Minute)
				var at time.Time
				w.locked(func() { at = ended })
				if took := at.Sub(known); at.IsZero() || took > 10*time.Second {
					t.Errorf("joined after %s (%q)", took, w.steps("i-hand"))
				}
				if w.record.Named(dead.name) != nil {
					t.Errorf("%s is still a member", dead.name)
				}
			})
		})
	}
}

// A node takes over another instance's membership change once that instance is gone or the change has stalled for ten minutes. It records
// the takeover before it touches etcd. It removes a learner and keeps a voter.
func TestTakeOver(t *testing.T) {
	for name, c := range map[string]struct {
		change Change
		gone   bool
		after  time.Duration
		want   []string // the node's first record writes, without the member list
	}{
		"an addition, of the gone":    {Change{Kind: Add, Member: "i-x", Instance: "i-x"}, true, time.Minute, []string{"; remove i-x by i-hand", ""}},
		"an addition, stuck":          {Change{Kind: Add, Member: "i-x", Instance: "i-x"}, false, 12 * time.Minute, []string{"; remove i-x by i-hand", ""}},
		"an addition, in time":        {Change{Kind: Add, Member: "i-x", Instance: "i-x"}, false, 8 * time.Minute, nil},
		"a promotion that was made":   {Change{Kind: Promote, Member: "i-1", Instance: "i-x"}, true, time.Minute, []string{""}},
		"a promotion, not made":       {Change{Kind: Promote, Member: "i-x", Instance: "i-x"}, true, time.Minute, []string{"; remove i-x by i-hand", ""}},
		"a removal of what is not in": {Change{Kind: Remove, Member: "i-x", Instance: "i-y"}, true, time.Minute, []string{"; remove i-x by i-hand", ""}},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, 1, quiet, func(w *world) {
				w.lived(2, 0)
				w.locked(func() {
					for _, n := range w.masters() {
						n.agent.kill("so that nobody else takes over")
					}
					other := &node{w: w, name: "i-x", volume: &volume{}, state: "running", since: time.Now()}
					if c.gone {
						other.state = "terminated"
					}
					w.nodes = append(w.nodes, other, &node{w: w, name: "i-y", volume: &volume{}, state: "terminated", since: time.Now()})
				})
				w.edit(func(r *Lineage) {
					r.Change = &c.change
					if c.change.Member == "i-x" {
						r.Members = append(r.Members, Member{Name: "i-x", Instance: "i-x", PeerURL: "https://i-x.etcd.test:2380", Learner: true})
					}
				})
				a := w.hand()
				w.wg.Go(func() { _, _ = a.reconciler.Prepare(w.ctx, a.member) })
				w.pass(c.after)
				var ends []string
				for _, step := range w.steps("i-hand") {
					_, change, found := strings.Cut(step, ";")
					if found {
						change = ";" + change
					}
					ends = append(ends, change)
				}
				if !slices.Equal(ends[:min(len(ends), len(c.want))], c.want) || (c.want == nil) != (len(ends) == 0) {
					t.Errorf("steps %q, want %q first", ends, c.want)
				}
				if len(c.want) > 0 && c.change.Kind == Promote && w.record.Named("i-1") == nil {
					t.Error("a voter was removed")
				}
			})
		})
	}
}

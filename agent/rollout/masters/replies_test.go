package masters

import (
	"fmt"
	"log/slog"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"

	"rekindle/agent/assets"
	"rekindle/agent/config"
	"rekindle/agent/controlplane/nodecontroller"
	"rekindle/agent/kube"
	"rekindle/agent/kube/kubetest"
	"rekindle/agent/rollout/annotation"
	"rekindle/agent/rollout/decision"
	"rekindle/agent/rollout/record"
	"rekindle/agent/rollout/worker"
)

// fleet is a leading master with workers that report through their Nodes' annotations.
type fleet struct {
	*testing.T
	api     *kubetest.Server
	client  *kube.Client
	decider *Decider
	names   []string
	newest  string // the master runs it
	limits  config.Rollout
	record  record.Record
}

func withFleet(t *testing.T, size, percent int, story func(*fleet)) {
	synctest.Test(t, func(t *testing.T) {
		f := &fleet{T: t, decider: &Decider{Logger: slog.New(slog.DiscardHandler)}, newest: "a", limits: config.Rollout{WavePercent: percent}}
		f.api, f.client = kubetest.New(t)
		for i := range size {
			n := corev1.Node{}
			n.Name, n.Status.Conditions = fmt.Sprintf("i-%02d", i), []corev1.NodeCondition{{Type: corev1.NodeReady, Status: corev1.ConditionTrue}}
			f.api.Put(t, "api/v1/nodes/"+n.Name, n)
			f.names = append(f.names, n.Name)
			f.report(n.Name, record.NodeReport{Runs: "before"})
		}
		story(f)
	})
}

func (f *fleet) node(name string) *corev1.Node {
	f.Helper()
	n, err := kube.Get[corev1.Node](f.Context(), f.client, kube.Nodes, "", name)
	if err != nil {
		f.Fatal(err)
	}
	return n
}

func (f *fleet) patch(name string, patch object) {
	f.Helper()
	if err := f.client.Patch(f.Context(), kube.Nodes, "", name, patch, ""); err != nil {
		f.Fatal(err)
	}
}

func (f *fleet) annotate(name string, annotations object) {
	f.Helper()
	f.patch(name, object{"metadata": object{"annotations": annotations}})
}

// report writes a worker's report as its agent does.
func (f *fleet) report(name string, own record.NodeReport) {
	own.Role = "minion"
	link := worker.Link{Name: name, Registers: true, Own: f.node(name), Patch: LiveNodes{f.client}.Patch}
	new(worker.Reporter).Report(f.Context(), link, own, record.View{})
}

func (f *fleet) ask(request record.Request, names ...string) {
	request.Asked = time.Now().UTC()
	for _, name := range names {
		own := *nodecontroller.Annotated[record.NodeReport](f.node(name), annotation.Report)
		own.Request = &request
		f.report(name, own)
	}
}

func (f *fleet) finish(of string, names ...string) {
	for _, name := range names {
		f.report(name, record.NodeReport{Runs: of})
	}
}

func (f *fleet) reply(name string) annotation.Reply {
	n := f.node(name)
	return annotation.ReplyTo(n, nodecontroller.Annotated[record.Request](n, annotation.Restart))
}

// answer lets the master decide once, and returns the nodes that have a turn.
func (f *fleet) answer() (have []string) {
	time.Sleep(drainInterval)
	l := &NodeView{API: LiveNodes{f.client}, Nodes: map[string]*corev1.Node{}}
	for _, name := range f.names {
		l.Nodes[name] = f.node(name)
	}

	p := assets.Publication{ID: f.newest}
	seen := decision.Input{Instance: "master", Own: record.NodeReport{Role: "master", Runs: p.ID}, Runs: p, Newest: p, Workers: l.Reports(), Nodes: len(f.names), Limits: f.limits}
	var answers map[string]record.Answer
	f.record, answers = decision.Decide(f.record, seen, time.Now())
	f.decider.answerNodes(f.Context(), l, answers)
	return slices.DeleteFunc(slices.Clone(f.names), func(name string) bool { return f.reply(name).Since.IsZero() })
}

func (f *fleet) wantTurns(want ...string) {
	f.Helper()
	if got := f.answer(); !slices.Equal(got, want) {
		f.Errorf("%q have a turn, want %q", got, want)
	}
}

func (f *fleet) wantWaits(name, want string) {
	f.Helper()
	if got := f.reply(name).Waits; !strings.Contains(got, want) || len(got) > record.MaxText {
		f.Errorf("%s waits because %.200q (%d bytes), want %q", name, got, len(got), want)
	}
}

func (f *fleet) wantCordon(name string, want bool) {
	f.Helper()
	if got := f.node(name).Spec.Unschedulable; got != want {
		f.Errorf("%s is unschedulable: %v, want %v", name, got, want)
	}
}

// The first node restarts alone. Each healthy one makes room for one more, up to rollout.wavePercent.
func TestWavesGrow(t *testing.T) {
	withFleet(t, 20, 20, func(f *fleet) {
		f.ask(record.Request{Publication: "a"}, f.names...)
		var sizes []int
		for have := f.answer(); len(have) > 0; have = f.answer() {
			sizes = append(sizes, len(have))
			f.finish("a", have...)
		}
		if want := []int{1, 2, 4, 4, 4, 4, 1}; !slices.Equal(sizes, want) {
			f.Errorf("the waves have %v nodes, want %v", sizes, want)
		}

		f.newest = "b"
		f.ask(record.Request{Publication: "b"}, "i-03", "i-04")
		f.wantTurns("i-03")
	})
}

// A node that stays unhealthy stops the others until it is gone. Its text does not reach them, and a malformed reply is replaced.
func TestWavesStop(t *testing.T) {
	withFleet(t, 3, 100, func(f *fleet) {
		f.ask(record.Request{What: strings.Repeat("ü", 1<<12), Publication: "a"}, f.names...)
		f.wantTurns("i-00")

		time.Sleep(decision.StuckAfter)
		f.annotate("i-01", object{annotation.Turn: "no JSON"})
		f.wantTurns("i-00")
		f.wantWaits("i-01", "i-00 has had its turn and is not healthy")

		was := f.node("i-01").ResourceVersion
		f.wantTurns("i-00")
		if f.node("i-01").ResourceVersion != was {
			f.Error("the same reply is written again")
		}

		f.names = f.names[1:]
		f.wantTurns("i-01")
	})
}

// No node restarts for a publication that another went back from in its turn. A restart for another cause still takes place.
func TestWavesStopAtARefusal(t *testing.T) {
	withFleet(t, 3, 100, func(f *fleet) {
		refusal := annotation.Encode(&record.NodeRefusal{Publication: "a", Why: "it was unhealthy: " + strings.Repeat("x", 2*record.MaxText)})
		f.annotate("i-02", object{annotation.Refused: refusal})
		f.ask(record.Request{Publication: "a"}, "i-00", "i-01")
		f.wantTurns("i-00")

		f.annotate("i-00", object{annotation.Refused: refusal, annotation.Restart: nil})
		f.wantTurns()
		f.wantWaits("i-01", "it was unhealthy")
		if got := f.reply("i-01").Refused; got != "a" {
			f.Errorf("i-01 is told that %q is refused, want a", got)
		}

		f.ask(record.Request{Publication: "a", AnyTime: true}, "i-02")
		f.wantTurns("i-02")
		f.finish("a", "i-02")

		f.newest = "b"
		f.ask(record.Request{Publication: "b"}, "i-01")
		f.wantTurns("i-01")
	})
}

// A Node is cordoned for its drain and uncordoned afterwards.
func TestCordon(t *testing.T) {
	cordoned := object{"spec": object{"unschedulable": true}}
	tainted := object{"spec": object{"taints": []corev1.Taint{{Key: nodecontroller.LabelControlPlane, Effect: corev1.TaintEffectNoSchedule}}}}
	cases := map[string]struct {
		before        map[string]object
		during, after bool
	}{
		"usually":                    {during: true},
		"cordoned by an operator":    {before: map[string]object{"i-00": cordoned}, during: true, after: true},
		"no other Node accepts pods": {before: map[string]object{"i-01": cordoned, "i-02": tainted}},
	}
	for name, c := range cases {
		t.Run(name, func(t *testing.T) {
			withFleet(t, 3, 100, func(f *fleet) {
				for node, patch := range c.before {
					f.patch(node, patch)
				}
				f.ask(record.Request{Publication: "a", Drain: true}, "i-00")
				f.wantTurns("i-00")
				f.wantCordon("i-00", c.during)

				f.finish("a", "i-00")
				f.wantTurns()
				f.wantCordon("i-00", c.after)
				if left, has := f.node("i-00").Annotations[annotation.Turn]; has {
					f.Errorf("the reply %s stays", left)
				}
			})
		})
	}
}

// A node keeps its turn when its request changes, and is drained if the new request needs that.
func TestChangedRequest(t *testing.T) {
	withFleet(t, 2, 100, func(f *fleet) {
		f.ask(record.Request{Publication: "a"}, "i-00")
		f.wantTurns("i-00")

		f.newest = "b"
		f.ask(record.Request{Publication: "b", Drain: true}, "i-00")
		f.wantTurns("i-00")
		f.wantCordon("i-00", true)
		if reply := f.reply("i-00"); !reply.Granted.IsZero() {
			f.Errorf("it may restart before its drain: %+v", reply)
		}
	})
}

// The master evicts the pods, waits for a disruption budget, and then lets the kubelet restart.
func TestDrain(t *testing.T) {
	withFleet(t, 2, 100, func(f *fleet) {
		const pods = "api/v1/namespaces/default/pods/"
		for _, name := range []string{"web", "kept"} {
			f.api.Put(f, pods+name, corev1.Pod{Spec: corev1.PodSpec{NodeName: "i-00"}, Status: corev1.PodStatus{Phase: corev1.PodRunning}})
		}
		var allowed atomic.Bool
		f.api.Refuse(func(r *http.Request) int {
			if !allowed.Load() && strings.HasSuffix(r.URL.Path, "/kept/eviction") {
				return http.StatusTooManyRequests
			}
			return 0
		})

		f.ask(record.Request{Publication: "a", Drain: true}, "i-00")
		for range 3 {
			f.wantTurns("i-00")
		}
		f.wantWaits("i-00", "kept")
		if reply := f.reply("i-00"); !reply.Granted.IsZero() || f.api.Has(pods+"web") {
			f.Errorf("against the budget: %+v, web is there: %v", reply, f.api.Has(pods+"web"))
		}

		allowed.Store(true)
		for range 2 {
			f.wantTurns("i-00")
		}
		if reply := f.reply("i-00"); reply.Granted.IsZero() || f.api.Has(pods+"kept") {
			f.Errorf("within the budget: %+v, kept is there: %v", reply, f.api.Has(pods+"kept"))
		}
	})
}

// A node that begins to end during its drain loses its turn. It stays cordoned, unless it comes back.
func TestAnEndingNodeStaysCordoned(t *testing.T) {
	withFleet(t, 2, 100, func(f *fleet) {
		f.ask(record.Request{Publication: "a", Drain: true}, "i-00")
		f.wantTurns("i-00")
		for _, ending := range []bool{true, false} {
			f.annotate("i-00", object{annotation.Restart: nil, annotation.Report: annotation.Encode(&record.NodeReport{Ending: ending})})
			f.wantTurns()
			f.wantCordon("i-00", ending)
		}
	})
}

package nodes

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"rekindle/agent/kube"
)

// fleet simulates agents that request restarts for a change and follow the controller's answers.
type fleet struct {
	t     *testing.T
	nodes map[string]*corev1.Node
	now   time.Time
	waves Waves
}

func newFleet(t *testing.T, size, percent int) *fleet {
	f := &fleet{t: t, nodes: map[string]*corev1.Node{}, now: time.Date(2026, 12, 21, 2, 0, 0, 0, time.UTC), waves: Waves{Percent: percent, Open: true}}
	for i := range size {
		name := fmt.Sprintf("i-%02d", i)
		f.nodes[name] = newNode(name, true)
		f.nodes[name].Annotations = map[string]string{}
	}
	return f
}

func (f *fleet) ask(name, of string, drain bool) {
	f.write(name, AnnotationRestart, RestartRequest{What: "kubelet.service", Of: of, Drain: drain, Asked: f.now})
}

func (f *fleet) write(name, annotation string, value any) {
	data, err := json.Marshal(value)
	if err != nil {
		f.t.Fatal(err)
	}
	f.nodes[name].Annotations[annotation] = string(data)
}

// answer applies the result of ScheduleRestarts and returns the nodes that have a turn.
func (f *fleet) answer() (have []string) {
	for name, a := range ScheduleRestarts(f.nodes, f.waves, f.now) {
		if a.Unschedulable != nil {
			f.nodes[name].Spec.Unschedulable = *a.Unschedulable
		}
		if a.Turn == nil {
			delete(f.nodes[name].Annotations, AnnotationTurn)
		} else {
			f.write(name, AnnotationTurn, a.Turn)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(f.nodes)) {
		if turn := TurnOf(f.nodes[name]); turn != nil && !turn.Since.IsZero() {
			have = append(have, name)
		}
	}
	return have
}

// finish marks a node as restarted and healthy, as its agent would.
func (f *fleet) finish(name, of string) {
	delete(f.nodes[name].Annotations, AnnotationRestart)
	f.nodes[name].Annotations[AnnotationRestarted] = of
}

func (f *fleet) waits(name string) string {
	if turn := TurnOf(f.nodes[name]); turn != nil {
		return turn.Waits
	}
	return ""
}

// The first node restarts alone. Each healthy restart allows one more concurrent turn, up to Waves.Percent.
func TestWavesGrow(t *testing.T) {
	f := newFleet(t, 40, 10)
	for name := range f.nodes {
		f.ask(name, "a", false)
	}
	var sizes []int
	for done := 0; done < len(f.nodes); {
		have := f.answer()
		sizes = append(sizes, len(have))
		for _, name := range have {
			f.finish(name, "a")
			done++
		}
		f.now = f.now.Add(time.Minute)
	}
	if text := fmt.Sprint(sizes); !strings.HasPrefix(text, "[1 2 4 4 4 ") {
		t.Errorf("so many had their turn at once: %s", text)
	}
	if have := f.answer(); len(have) > 0 {
		t.Errorf("%v still have a turn", have)
	}
	f.ask("i-03", "b", false) // the next change begins with one node again
	f.ask("i-04", "b", false)
	if have := f.answer(); len(have) != 1 {
		t.Errorf("%v have a turn for a change that nobody has tried", have)
	}
}

// A node that stays unhealthy blocks the others until it recovers or is deleted.
func TestWavesStop(t *testing.T) {
	f := newFleet(t, 3, 100)
	for name := range f.nodes {
		f.ask(name, "a", false)
	}
	f.answer()
	turn := *TurnOf(f.nodes["i-00"])
	turn.Granted = f.now
	f.write("i-00", AnnotationTurn, turn)
	f.now = f.now.Add(healthTimeout + time.Second)
	if have := f.answer(); len(have) != 1 || !strings.Contains(f.waits("i-01"), "i-00 has restarted kubelet.service and is not healthy yet") {
		t.Errorf("%v have a turn, and i-01 waits: %s", have, f.waits("i-01"))
	}
	if more := ScheduleRestarts(f.nodes, f.waves, f.now); len(more) > 0 {
		t.Errorf("the same is written again: %v", more)
	}
	delete(f.nodes, "i-00")
	if have := f.answer(); len(have) != 1 || have[0] != "i-01" {
		t.Errorf("%v have a turn after i-00 was terminated", have)
	}
}

// No node restarts for a change that another node rolled back.
func TestWavesStopAtARefusal(t *testing.T) {
	f := newFleet(t, 6, 100)
	f.write("i-00", AnnotationRefused, Refuse("bad", "i-00 was not well with it: "+strings.Repeat("x", 2*maxAnnotationText)))
	f.ask("i-01", "bad", false)
	f.ask("i-02", "good", false)
	if have := f.answer(); !slices.Equal(have, []string{"i-02"}) {
		t.Errorf("%q have a turn", have)
	}
	if turn := TurnOf(f.nodes["i-01"]); turn.Refused != "bad" || !strings.HasPrefix(turn.Waits, "i-00 was not well with it") || len(turn.Waits) > maxAnnotationText {
		t.Errorf("i-01 is told %+v", turn)
	}
	if again := f.nodes["i-00"]; RefusalOf(again) != Refuse("bad", RefusalOf(again).Why) {
		t.Error("a node would write its refusal again and again")
	}
	delete(f.nodes["i-00"].Annotations, AnnotationRefused) // it is healthy with the next change
	f.finish("i-02", "good")
	if have := f.answer(); !slices.Contains(have, "i-01") || TurnOf(f.nodes["i-01"]).Refused != "" {
		t.Errorf("%q have a turn", have)
	}
}

// The controller truncates a node's text before passing it to other nodes, and overwrites a malformed turn annotation.
func TestWavesBoundWhatNodesWrite(t *testing.T) {
	f := newFleet(t, 2, 100)
	f.write("i-00", AnnotationRestart, RestartRequest{What: strings.Repeat("ü", 1<<16), Asked: f.now})
	f.ask("i-01", "a", false)
	f.answer()
	turn := *TurnOf(f.nodes["i-00"])
	turn.Granted = f.now
	f.write("i-00", AnnotationTurn, turn)
	f.nodes["i-01"].Annotations[AnnotationTurn] = "no JSON"
	f.now = f.now.Add(time.Hour)
	f.answer()
	if waits := f.waits("i-01"); !strings.Contains(waits, "i-00 has restarted ü") || len(waits) > 2*maxAnnotationText {
		t.Errorf("i-01 waits: %.300s (%d bytes)", waits, len(waits))
	}
}

func TestWavesWaitForTheWindow(t *testing.T) {
	f := newFleet(t, 2, 100)
	f.waves = Waves{Percent: 100, Window: "02:00-05:00"}
	f.ask("i-00", "a", false)
	if have := f.answer(); len(have) > 0 || !strings.Contains(f.waits("i-00"), "02:00-05:00") {
		t.Errorf("%v have a turn, and i-00 waits: %s", have, f.waits("i-00"))
	}
	f.write("i-01", AnnotationRestart, RestartRequest{What: "kubelet.service", Of: "a", AnyTime: true, Asked: f.now})
	f.write("i-01", AnnotationRefused, Refuse("a", "i-01 was not well with it"))
	if have := f.answer(); !slices.Equal(have, []string{"i-01"}) {
		t.Errorf("%v have a turn for a renewed authority", have)
	}
	f.finish("i-01", "a")
	delete(f.nodes["i-01"].Annotations, AnnotationRefused)
	f.waves.Open = true
	if have := f.answer(); !slices.Equal(have, []string{"i-00"}) {
		t.Errorf("%v have a turn in the window", have)
	}
}

// A Node is cordoned for the drain and uncordoned afterwards, unless an operator had cordoned it.
func TestWavesCordon(t *testing.T) {
	for _, person := range []bool{false, true} {
		f := newFleet(t, 2, 100)
		f.nodes["i-00"].Spec.Unschedulable = person
		f.ask("i-00", "a", true)
		f.answer()
		if !f.nodes["i-00"].Spec.Unschedulable {
			t.Error("the Node takes pods while they leave")
		}
		f.finish("i-00", "a")
		f.answer()
		if f.nodes["i-00"].Spec.Unschedulable != person {
			t.Errorf("cordoned by a person: %v; afterwards unschedulable: %v", person, !person)
		}
	}
}

// A Node is not drained when no other Node accepts pods.
func TestWavesLeavePodsThatCouldGoNowhere(t *testing.T) {
	f := newFleet(t, 3, 100)
	f.nodes["i-01"].Spec.Unschedulable = true
	f.nodes["i-02"].Spec.Taints = []corev1.Taint{{Key: LabelControlPlane, Effect: corev1.TaintEffectNoSchedule}}
	f.ask("i-00", "a", true)
	if have := f.answer(); len(have) != 1 || f.nodes["i-00"].Spec.Unschedulable {
		t.Errorf("%v have a turn, unschedulable: %v", have, f.nodes["i-00"].Spec.Unschedulable)
	}
}

// A node keeps its turn when its restart request changes. It is drained if the new request requires that.
func TestWavesChangeOfMind(t *testing.T) {
	f := newFleet(t, 2, 100)
	f.ask("i-00", "a", false)
	f.answer()
	was := TurnOf(f.nodes["i-00"])
	was.Granted = f.now
	f.write("i-00", AnnotationTurn, was)
	if ask := RestartRequestOf(f.nodes["i-00"]); !was.Grants(ask) {
		t.Errorf("%+v does not grant %+v", was, ask)
	}
	f.now = f.now.Add(time.Minute)
	f.ask("i-00", "b", true)
	f.answer()
	turn := TurnOf(f.nodes["i-00"])
	if turn.Grants(RestartRequestOf(f.nodes["i-00"])) || turn.Since.IsZero() || !f.nodes["i-00"].Spec.Unschedulable {
		t.Errorf("%+v, with a Node that takes pods: %v", turn, !f.nodes["i-00"].Spec.Unschedulable)
	}
}

// The controller evicts the evictable pods, waits for a disruption budget, and then lets the kubelet restart.
func TestDrain(t *testing.T) {
	play(t, func(s *scene) {
		s.register("i-01", true)
		s.register("i-02", true)
		time.Sleep(minPollInterval) // a Node accepts pods only once it is initialised
		s.pod("web", "i-01")
		s.pod("kept", "i-01")
		asked := time.Now().UTC().Truncate(time.Second)
		ask, _ := json.Marshal(RestartRequest{What: "kubelet.service", Of: "a", Drain: true, Asked: asked})
		budget := true
		s.server.Refuse(func(r *http.Request) int {
			s.mu.Lock()
			defer s.mu.Unlock()
			if budget && strings.HasSuffix(r.URL.Path, "/kept/eviction") {
				return http.StatusTooManyRequests
			}
			return 0
		})
		s.annotate("i-01", map[string]any{AnnotationRestart: string(ask)})
		time.Sleep(2 * drainInterval)
		n := s.node("i-01")
		turn := TurnOf(n)
		if !n.Spec.Unschedulable || turn.Grants(RestartRequestOf(n)) || !strings.Contains(turn.Waits, "kept") || s.exists("web") {
			t.Errorf("unschedulable: %v, %+v, web is there: %v", n.Spec.Unschedulable, turn, s.exists("web"))
		}
		s.mu.Lock()
		budget = false
		s.mu.Unlock()
		time.Sleep(3 * drainInterval)
		if n = s.node("i-01"); !TurnOf(n).Grants(RestartRequestOf(n)) || s.exists("kept") {
			t.Errorf("%+v, kept is there: %v", TurnOf(n), s.exists("kept"))
		}
		s.annotate("i-01", map[string]any{AnnotationRestart: nil, AnnotationRestarted: "a"})
		time.Sleep(2 * reconcileInterval)
		if n = s.node("i-01"); n.Spec.Unschedulable || TurnOf(n) != nil {
			t.Errorf("afterwards unschedulable: %v, %+v", n.Spec.Unschedulable, TurnOf(n))
		}
	})
}

func (s *scene) annotate(node string, annotations map[string]any) {
	s.Helper()
	if err := s.client.Patch(s.Context(), kube.Nodes, "", node, map[string]any{"metadata": map[string]any{"annotations": annotations}}, ""); err != nil {
		s.Fatal(err)
	}
}

func (s *scene) exists(pod string) bool {
	s.Helper()
	_, err := kube.Get[corev1.Pod](s.Context(), s.client, kube.Pods, "default", pod)
	if err != nil && !apierrors.IsNotFound(err) {
		s.Fatal(err)
	}
	return err == nil
}

// The store forgets a refusal when something else is published, so the same refusal has to be recorded again later.
func TestRefusedTwice(t *testing.T) {
	f, recorded := newFleet(t, 1, 10), 0
	c := &Controller{Waves: func(time.Time) Waves { return f.waves }, Refused: func(context.Context, map[string]string) error { recorded++; return nil }}
	for range 2 {
		f.write("i-00", AnnotationRefused, Refuse("bad", "the kubelet fails"))
		c.syncRestarts(t.Context(), f.nodes)
		c.syncRestarts(t.Context(), f.nodes)
		delete(f.nodes["i-00"].Annotations, AnnotationRefused)
		c.syncRestarts(t.Context(), f.nodes)
	}
	if recorded != 2 {
		t.Errorf("recorded %d times, want 2", recorded)
	}
}

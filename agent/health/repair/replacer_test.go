package repair

import (
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"rekindle/agent/controlplane/nodecontroller"
	"rekindle/agent/kube"
	"rekindle/agent/status/reasons"
)

// One unhealthy master of three is replaced after restarting its kubelet does not help.
func TestOneSickMaster(t *testing.T) {
	three(t, func(g *group, m []*patient) {
		m[0].be(errHung)
		pass(14 * time.Minute)
		if all := g.all(); all != "" {
			t.Errorf("marked early: %s", all)
		}
		g.says(m[0], "it is marked as unhealthy, and its Auto Scaling group replaces it")
		pass(2 * time.Hour)
		if all := g.all(); all != "i-1" {
			t.Errorf("marked %q", all)
		}
	})
}

// With two unhealthy masters, the second waits until the first has been replaced.
func TestTwoSickMasters(t *testing.T) {
	three(t, func(g *group, m []*patient) {
		m[0].be(errHung)
		m[1].be(errHung)
		pass(18 * time.Minute)
		first := slices.Index([]string{"i-1", "i-2"}, g.all())
		if first < 0 {
			t.Fatalf("marked %q", g.all())
		}
		g.says(m[1-first], "not now: ")
		pass(2 * time.Hour)
		if all := g.all(); all != "i-1 i-2" && all != "i-2 i-1" {
			t.Errorf("marked %q", all)
		}
	})
}

// No instance is replaced during an S3 outage, not even an unhealthy one.
func TestStoreAway(t *testing.T) {
	three(t, func(g *group, m []*patient) {
		m[0].be(errHung)
		for _, well := range m[1:] {
			well.be(fmt.Errorf("%w: the store does not answer", ErrUnknown))
		}
		pass(10 * time.Minute)
		g.records.unreachable.Store(true)
		pass(10 * time.Minute)
		g.says(m[0], "not now: the masters get no answer from the store")
		if all := g.all(); all != "" {
			t.Errorf("marked %q", all)
		}
		for _, well := range m[1:] {
			if text := well.warned(reasons.ReplacementAsked); text != "" {
				t.Errorf("a healthy master asks to be replaced: %s", text)
			}
		}
		g.records.unreachable.Store(false)
		pass(2 * time.Minute)
		if all := g.all(); all != "i-1" {
			t.Errorf("marked %q when the store was back", all)
		}
	})
}

// At most a tenth of a group is replaced at once, regardless of the number of unhealthy minions or Replacers.
func TestBudget(t *testing.T) {
	if testing.Short() {
		t.Skip("half a minute of processor time")
	}
	for seed := range uint64(3) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			random := rand.New(rand.NewPCG(seed, 0))
			size := 2 + random.IntN(30)
			play(t, size, false, func(g *group) {
				ctx, stop := context.WithCancel(g.Context())
				g.lead(ctx, 3)
				sick := random.Perm(size)[:1+random.IntN(size/2)]
				for _, i := range sick {
					if err := nodecontroller.RequestReplacement(ctx, g.client, fmt.Sprintf("i-%d", i+1), &nodecontroller.ReplaceRequest{Check: "disk"}); err != nil {
						t.Fatal(err)
					}
				}
				pass(90 * time.Minute)
				stop()
				if got, want := len(strings.Fields(g.all())), min(len(sick), perDay*max(1, size/10)); got != want {
					t.Errorf("%d of %d are sick: %d were replaced, want %d", len(sick), size, got, want)
				}
				pass(ends + begins)
			})
		})
	}
}

// A group that launches first keeps an unhealthy master until its successor is ready, and that successor waits for the master's end.
func TestAMarkedMasterThatStaysInServiceIsTerminated(t *testing.T) {
	play(t, 1, true, func(g *group) {
		g.launchesFirst = true
		r := &Replacer{Scaling: g.clients.AutoScaling(), Records: g.records, Logger: slog.New(slog.DiscardHandler)}
		for range 2 {
			if err := r.ReplaceOnlyMaster(g.Context(), "i-1", diskCheck); err != nil {
				g.Fatal(err)
			}
			pass(lag)
		}

		pass(ends + begins)
		g.mu.Lock()
		defer g.mu.Unlock()
		if g.instances["i-1"] != "" {
			g.Errorf("got the instances %v, want i-1 terminated", g.instances)
		}
	})
}

// The guard may power an only master off only if its group would launch a successor.
func TestCheckGroup(t *testing.T) {
	for name, c := range map[string]struct {
		spoil func(*group)
		want  string
	}{
		"in service":    {func(*group) {}, "<nil>"},
		"in no group":   {func(g *group) { clear(g.instances) }, "not in service"},
		"on standby":    {func(g *group) { g.state = "Standby" }, "not in service"},
		"no launch":     {func(g *group) { g.suspended = "Launch" }, "has suspended Launch"},
		"no end":        {func(g *group) { g.suspended = "Terminate" }, "has suspended Terminate"},
		"no successor":  {func(g *group) { g.suspended = "ReplaceUnhealthy" }, "has suspended ReplaceUnhealthy"},
		"no checks":     {func(g *group) { g.suspended = "HealthCheck" }, "has suspended HealthCheck"},
		"no rebalance":  {func(g *group) { g.suspended = "AZRebalance" }, "<nil>"},
		"AWS is silent": {func(g *group) { g.silent = true }, "no route to host"},
	} {
		t.Run(name, func(t *testing.T) {
			play(t, 1, true, func(g *group) {
				c.spoil(g)
				err := (&Replacer{Scaling: g.clients.AutoScaling()}).CheckGroup(g.Context(), "i-1")
				if !strings.Contains(fmt.Sprint(err), c.want) {
					g.Errorf("got %v, want %q", err, c.want)
				}
			})
		})
	}
}

// The masters mark no instance as unhealthy while a replacement is impossible, unsafe or pointless.
func TestNotReplaced(t *testing.T) {
	for name, c := range map[string]struct {
		size, sick int
		spoil      func(*group)
		want       string
	}{
		"alone":     {1, 1, func(*group) {}, "cannot spare any instance"},
		"suspended": {5, 1, func(g *group) { g.suspended = "Launch" }, "has suspended Launch"},
		"silent":    {5, 1, func(g *group) { g.silent = true }, "get no answer"},
		"shared":    {5, 3, func(*group) {}, "the machines are not the cause"},
		"newer":     {5, 1, func(g *group) { g.setRecord(`{"version":2}`) }, "a newer agent keeps"},
		"damaged":   {5, 1, func(g *group) { g.setRecord(`{`) }, "delete it"},
		"a Node is missing": {5, 1, func(g *group) {
			_ = g.client.Delete(g.Context(), kube.Nodes, "", "i-5", metav1.DeleteOptions{})
		}, "i-5 does not serve"},
	} {
		t.Run(name, func(t *testing.T) {
			play(t, c.size, false, func(g *group) {
				ctx, stop := context.WithCancel(g.Context())
				defer stop()
				c.spoil(g)
				g.lead(ctx, 1)
				for i := range c.sick {
					if err := nodecontroller.RequestReplacement(ctx, g.client, fmt.Sprintf("i-%d", i+1), &nodecontroller.ReplaceRequest{Check: "disk"}); err != nil {
						t.Fatal(err)
					}
				}
				pass(10 * time.Minute)
				n, err := kube.Get[corev1.Node](ctx, g.client, kube.Nodes, "", "i-1")
				if err != nil {
					t.Fatal(err)
				}
				if text := n.Annotations[nodecontroller.AnnotationReplacement]; !strings.Contains(text, c.want) || g.all() != "" {
					t.Errorf("%q, marked %q", text, g.all())
				}
			})
		})
	}
}

// spelt returns a health status in one of the two spellings that AWS documents.
func spelt(id, health string) string {
	if id == "i-1" {
		return health
	}
	return strings.ToUpper(health)
}

package repair

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"rekindle/agent/health/bulletin"
	"rekindle/agent/status"
	"rekindle/agent/status/reasons"
)

const replaceAfter = 15 * time.Minute

func (g *group) gossips(id string) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return slices.Contains(g.gossiping, id)
}

func (g *group) lastSign(_ context.Context, id string) (sign bulletin.Sign, lives bool, err error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.records.unreachable.Load() {
		return sign, false, errHung
	}
	sign.Status = &status.Status{Warnings: g.posted}
	return sign, slices.Contains(g.reporting, id), nil
}

func (g *group) posts() bool { return !g.records.unreachable.Load() }

func (g *group) warn(messages ...string) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.warnings = messages
}

func (g *group) warned() string {
	g.mu.Lock()
	defer g.mu.Unlock()
	return strings.Join(g.warnings, "; ")
}

// setReady sets the condition of Nodes, as one that has had that status for a day.
func (g *group) setReady(status corev1.ConditionStatus, ids ...string) {
	for _, id := range ids {
		n := corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: id}}
		n.Status.Conditions = []corev1.NodeCondition{
			{Type: corev1.NodeReady, Status: status, LastTransitionTime: metav1.NewTime(time.Now().Add(-24 * time.Hour))}}
		g.server.Put(g, "api/v1/nodes/"+id, n)
	}
}

// led runs a story while one master leads.
func led(t *testing.T, size int, masters bool, story func(*group)) {
	t.Helper()
	play(t, size, masters, func(g *group) {
		ctx, stop := context.WithCancel(g.Context())
		defer pass(ends + begins) // let pending replacements finish
		defer stop()
		g.lead(ctx, 1)
		story(g)
	})
}

func TestHungMachineIsReplaced(t *testing.T) {
	for _, c := range []struct {
		size    int
		masters bool
	}{{3, true}, {3, false}, {1, false}} {
		t.Run(fmt.Sprintf("%+v", c), func(t *testing.T) {
			led(t, c.size, c.masters, func(g *group) {
				g.setReady(corev1.ConditionUnknown, "i-1")
				pass(replaceAfter - time.Minute)
				if got := g.all(); got != "" || !strings.Contains(g.warned(), "i-1 has been silent since 23:59 UTC: the masters decide") {
					t.Errorf("got %q marked early, and the warning %q", got, g.warned())
				}
				pass(time.Minute)
				if got := g.all(); got != "i-1" {
					t.Errorf("got %q marked, want i-1; the warning is %q", got, g.warned())
				}
			})
		})
	}
}

func TestTwoHungMachinesAreReplacedInTurn(t *testing.T) {
	led(t, 10, false, func(g *group) {
		g.setReady(corev1.ConditionUnknown, "i-1", "i-2")
		pass(replaceAfter + 2*(ends+begins))
		if got := g.all(); got != "i-1 i-2" && got != "i-2 i-1" {
			t.Errorf("got %q marked, want both", got)
		}
	})
}

func TestAMasterWhoseDiskHasMoreThanTheStoreIsKept(t *testing.T) {
	for _, reason := range []reasons.Reason{reasons.AuditLogNotUploaded, reasons.EtcdDataSetAside} {
		led(t, 3, true, func(g *group) {
			g.mu.Lock()
			g.posted = []status.Warning{{Reason: reason}}
			g.mu.Unlock()
			g.setReady(corev1.ConditionUnknown, "i-1")
			pass(replaceAfter + 2*decideEvery)
			if got := g.all(); got != "" || !strings.Contains(g.warned(), string(reason)) {
				g.Errorf("got %q marked and the warning %q, want none and %s", got, g.warned(), reason)
			}
		})
	}
}

func TestSilenceThatReplacesNothing(t *testing.T) {
	for name, c := range map[string]struct {
		prepare func(*group)
		says    string
	}{
		"its agent answers":       {func(g *group) { g.gossiping = []string{"i-1"} }, ""},
		"a wrong security group":  {func(g *group) { g.reporting = []string{"i-1"} }, "check its security groups"},
		"a judge that is cut off": {func(g *group) { g.setReady(corev1.ConditionUnknown, "i-2", "i-3") }, "3 of 10 Nodes are silent"},
		"an outage of AWS":        {func(g *group) { g.silent = true }, "no answer"},
		"an outage of S3":         {func(g *group) { g.records.unreachable.Store(true) }, "no answer"},
		"maintenance":             {func(g *group) { g.suspended = "ReplaceUnhealthy" }, "has suspended"},
	} {
		t.Run(name, func(t *testing.T) {
			led(t, 10, false, func(g *group) {
				g.mu.Lock()
				c.prepare(g)
				g.mu.Unlock()
				g.setReady(corev1.ConditionUnknown, "i-1")
				pass(2 * replaceAfter)
				if got := g.all(); got != "" || !strings.Contains(g.warned(), c.says) {
					t.Errorf("got %q marked and the warning %q, want none and %q", got, g.warned(), c.says)
				}
			})
		})
	}
}

// Nodes come back one after another, and write their reports only after the store is back.
func TestEndOfAnOutageReplacesOnlyTheDead(t *testing.T) {
	for name, c := range map[string]struct {
		outage   func(g *group, lasts bool)
		comeBack func(*group)
	}{
		"of the network": {
			outage: func(g *group, lasts bool) {
				g.setReady(map[bool]corev1.ConditionStatus{true: corev1.ConditionUnknown, false: corev1.ConditionTrue}[lasts], "i-3", "i-4")
			},
			comeBack: func(g *group) { g.setReady(corev1.ConditionTrue, "i-1") },
		},
		"of S3, behind a wrong security group": {
			outage: func(g *group, lasts bool) { g.records.unreachable.Store(lasts) },
			comeBack: func(g *group) {
				g.mu.Lock()
				defer g.mu.Unlock()
				g.reporting = []string{"i-1"}
			},
		},
	} {
		for _, length := range []time.Duration{replaceAfter - time.Minute, 2 * replaceAfter} {
			t.Run(fmt.Sprint(name, " for ", length), func(t *testing.T) {
				led(t, 10, false, func(g *group) {
					g.setReady(corev1.ConditionUnknown, "i-1", "i-2")
					c.outage(g, true)
					pass(length)
					c.outage(g, false)

					pass(bulletin.TroubleInterval + time.Minute)
					if got := g.all(); got != "" {
						t.Errorf("got %q marked as the outage ends, want none", got)
					}
					c.comeBack(g)
					pass(replaceAfter - bulletin.TroubleInterval)
					if got := g.all(); got != "i-2" {
						t.Errorf("got %q marked, want i-2; the warning is %q", got, g.warned())
					}
				})
			})
		}
	}
}

// After an outage of the API a new leader finds Nodes that have been Unknown for long. A reset brings a machine back for a while, too.
func TestSilenceHasToLast(t *testing.T) {
	led(t, 3, false, func(g *group) {
		for range 3 {
			g.setReady(corev1.ConditionUnknown, "i-1")
			pass(replaceAfter - 2*time.Minute)
			g.setReady(corev1.ConditionTrue, "i-1")
			pass(10 * time.Second)
		}
		if got := g.all(); got != "" || g.warned() != "" {
			t.Errorf("got %q marked and the warning %q, want neither", got, g.warned())
		}
	})
}

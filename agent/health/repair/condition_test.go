package repair

import (
	"context"
	"slices"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	"rekindle/agent/config"
	"rekindle/agent/kube"
)

// A Node condition shows whether a check fails. It is patched only when it changes, and removed when checks are off. Other conditions are
// preserved.
func TestCondition(t *testing.T) {
	play(t, 1, false, func(g *group) {
		conditions := func() (all string) {
			n, err := kube.Get[corev1.Node](g.Context(), g.client, kube.Nodes, "", "i-1")
			if err != nil {
				t.Fatal(err)
			}
			for _, c := range n.Status.Conditions {
				all += string(c.Type) + "=" + string(c.Status) + " " + c.Message + ";"
			}
			return all
		}
		expect := func(when, want string, writes int) {
			t.Helper()
			if got := conditions(); got != want {
				t.Errorf("%s: %s, want %s", when, got, want)
			}
			asked := slices.DeleteFunc(g.server.Requests(), func(r string) bool { return r != "PATCH /api/v1/nodes/i-1/status" })
			if len(asked) != writes {
				t.Errorf("%s: %d writes, want %d", when, len(asked), writes)
			}
		}
		run := func(mode string, story func(p *patient)) {
			ctx, stop := context.WithCancel(g.Context())
			p := g.watched(ctx, "i-1", mode, silent)
			story(p)
			stop()
			p.Background.Wait()
		}
		run(config.HealthReport, func(p *patient) {
			pass(10 * time.Minute)
			expect("well", "Ready=True ;RekindleProblem=False no health check fails;", 1)
			p.be(errHung)
			pass(time.Hour)
			expect("hung", "Ready=True ;RekindleProblem=True kubelet: no answer;", 2)
			p.be(nil)
			pass(time.Hour)
			expect("well again", "Ready=True ;RekindleProblem=False no health check fails;", 3)
		})
		run(config.HealthOff, func(*patient) {
			pass(10 * time.Minute)
			expect("off", "Ready=True ;", 4)
		})
	})
}

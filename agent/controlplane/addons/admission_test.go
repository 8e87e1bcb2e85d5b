package addons

import (
	"net/http"
	"strings"
	"testing"
	"time"
)

func mutatingPolicy(expression string) string {
	const head = "apiVersion: admissionregistration.k8s.io/v1\nmetadata: {name: identity}\n"
	return head + "kind: MutatingAdmissionPolicy\nspec: {failurePolicy: " + expression + "}\n---\n" +
		head + "kind: MutatingAdmissionPolicyBinding\nspec: {policyName: identity}\n"
}

func TestPodsWaitUntilAChangedPolicyIsEnforced(t *testing.T) {
	const job = "apiVersion: batch/v1\nkind: Job\nmetadata: {name: one%s}\n"
	for name, workload := range map[string]string{
		"deployments": "apiVersion: apps/v1\nkind: Deployment\nmetadata: {name: one}\n",
		"jobs":        strings.Replace(job, "%s", ", annotations: {helm.sh/hook: pre-install}", 1),
	} {
		t.Run(name, func(t *testing.T) {
			inCluster(t, func(c *cluster) {
				var written time.Time
				c.server.Refuse(func(r *http.Request) int {
					if isWrite(r) && strings.Contains(r.URL.Path, "/"+name) && written.IsZero() {
						written = time.Now()
					}
					return 0
				})

				start := time.Now()
				c.round(files(Builtin+"/pod-identity/policy.yaml", mutatingPolicy("Fail"), "addons/a.yaml", workload))
				if got := written.Sub(start); got != policyDelay {
					t.Errorf("the workload is written %s after the policy, want %s", got, policyDelay)
				}
			})
		})
	}
}

func TestOnlyAChangedPolicyDelaysARound(t *testing.T) {
	inCluster(t, func(c *cluster) {
		for _, step := range []struct {
			policy string
			want   time.Duration
		}{{"Fail", policyDelay}, {"Fail", 0}, {"Ignore", policyDelay}} {
			start := time.Now()
			c.round(files("addons/a.yaml", mutatingPolicy(step.policy), "addons/b.yaml", configMap("one")+configMap("two")))
			if got := time.Since(start); got != step.want {
				t.Errorf("with %s, the round takes %s, want %s", step.policy, got, step.want)
			}
		}
	})
}

package addons

import (
	"fmt"
	"testing"

	"rekindle/agent/kube"
)

func TestControllersMayFillInBlanks(t *testing.T) {
	for _, test := range []struct{ file, manager, want string }{
		{"", "vault-k8s", "theirs"},
		{"Cg==", "cainjector", "theirs"},
		{"ours", "vault-k8s", "ours"},
		{"", "kubectl-edit", ""},
		{"", "helm", ""},
	} {
		inCluster(t, func(c *cluster) {
			want := files("addons/a.yaml", fmt.Sprintf("{apiVersion: v1, kind: ConfigMap, metadata: {name: a}, data: {ca: %q}}", test.file))
			c.round(want)
			c.edit(kube.ConfigMaps, "a", `{"data": {"ca": "theirs"}}`, test.manager)
			for range 2 {
				c.round(want)
				if got := c.field(kube.ConfigMaps, "a", "data", "ca"); got != test.want {
					t.Errorf("%+v: got %q", test, got)
				}
			}
		})
	}
}

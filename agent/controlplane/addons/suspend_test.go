package addons

import (
	"strings"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"rekindle/agent/kube"
	"rekindle/agent/status"
)

func (c *cluster) delete(resource, name string) {
	c.Helper()
	of := schema.GroupVersionResource{Version: "v1", Resource: resource}
	if err := c.client.Delete(c.Context(), of, "default", name, metav1.DeleteOptions{}); err != nil {
		c.Fatal(err)
	}
}

func TestASuspendedAddonIsLeftAlone(t *testing.T) {
	const first, second = "addons/app/a.yaml", "addons/app/b.yaml"
	installed := files(first, configMap("a"), second, configMap("b")+hookJob("uninstall", "pre-delete", ""))

	for name, want := range map[string]Wanted{
		"a resync":   installed,
		"an upgrade": files(first, configMap("a"), second, configMap("c")),
		"a move":     files("addons/other.yaml", configMap("a")+configMap("b")),
		"a removal":  files("addons/none.yaml", ""),
	} {
		t.Run(name, func(t *testing.T) {
			inCluster(t, func(c *cluster) {
				c.round(installed)
				c.edit(kube.ConfigMaps, "a", `{"metadata": {"annotations": {"rekindle/suspend": "true"}}}`, "kubectl")
				c.edit(kube.ConfigMaps, "b", `{"data": {"key": "first aid"}}`, "kubectl")

				writes := c.refuse("nothing", 0)
				a := c.round(want)[first]
				hasRemedy := strings.Contains(a.Note, "kubectl -n default annotate configmap a rekindle/suspend-")
				if a.State != status.AddonSuspended || !hasRemedy || len(*writes) > 0 {
					t.Errorf("got %+v and the writes %q, want it suspended and none", a, *writes)
				}

				c.edit(kube.ConfigMaps, "a", `{"metadata": {"annotations": null}}`, "kubectl")
				c.round(installed)
				if got := c.field(kube.ConfigMaps, "b", "data", "key"); got != "file" {
					t.Errorf("after it has resumed: got %q, want the file's value", got)
				}
			})
		})
	}
}

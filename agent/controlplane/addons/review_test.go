package addons

import (
	"errors"
	"net/http"
	"slices"
	"strings"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"rekindle/agent/kube"
	"rekindle/agent/status"
)

const (
	accounts    = "api/v1/namespaces/default/serviceaccounts/"
	networkFile = "addons/network.yaml"
)

var daemonSets = schema.GroupVersionResource{Group: "apps", Version: "v1", Resource: "daemonsets"}

// networkSettings returns what a version of the network plugin needs: one object that changes, and one
// with the version in its name.
func networkSettings(version string) string {
	return strings.ReplaceAll(`{apiVersion: v1, kind: ServiceAccount, metadata: {name: network-VERSION}}
---
{apiVersion: v1, kind: ConfigMap, metadata: {name: network}, data: {format: "VERSION"}}
---
`, "VERSION", version)
}

func networkPods(version string) string {
	return "{apiVersion: apps/v1, kind: DaemonSet, metadata: {name: network}, " +
		"spec: {template: {spec: {serviceAccountName: network-" + version + "}}}}\n---\n"
}

func networkPlugin(version string) string { return networkSettings(version) + networkPods(version) }

func isWrite(r *http.Request) bool { return r.Method != http.MethodGet && !r.URL.Query().Has("dryRun") }

// refuse answers all but reads of a resource with a code. It returns the writes of other objects than
// the inventory.
func (c *cluster) refuse(resource string, code int) (writes *[]string) {
	writes = new([]string)
	c.server.Refuse(func(r *http.Request) int {
		if r.Method != http.MethodGet && strings.Contains(r.URL.Path, "/"+resource+"/") {
			return code
		}
		if isWrite(r) && !strings.HasSuffix(r.URL.Path, Inventory) {
			*writes = append(*writes, r.Method+" "+r.URL.Path)
		}
		return 0
	})
	return writes
}

func hasFailure(report map[string]status.Addon) bool {
	for _, a := range report {
		if a.State == status.AddonFailed {
			return true
		}
	}
	return false
}

// While the API server refuses the new DaemonSet, the old one runs on, and needs its version's objects.
func TestARefusedUpgradeWritesNothing(t *testing.T) {
	whole, settings, pods := networkPlugin("2"), networkSettings("2"), networkPods("2")
	for name, upgrade := range map[string]struct {
		next   Wanted
		answer int
	}{
		"an immutable field":    {files(networkFile, whole), http.StatusUnprocessableEntity},
		"a webhook that denies": {files(networkFile, whole), http.StatusForbidden},
		"a time-out":            {files(networkFile, whole), http.StatusGatewayTimeout},
		"a dead webhook":        {files(networkFile, whole), http.StatusServiceUnavailable},
		"a renamed file":        {files("addons/network-2.yaml", whole), http.StatusForbidden},
		"a directory":           {files("addons/n/a.yaml", settings, "addons/n/b.yaml", pods), http.StatusForbidden},
		"a split file":          {files("addons/a.yaml", settings, "addons/b.yaml", pods), http.StatusForbidden},
		"a new namespace":       {files(networkFile, space+"---\n"+crd+"---\n"+gadget+"---\n"+whole), http.StatusForbidden},
		"a hook":                {files(networkFile, whole+hookJob("migrate", "pre-upgrade", "")), http.StatusForbidden},
		"a missing kind":        {files(networkFile, settings+gadget), 0},
		"a duplicate":           {files(networkFile, whole+pods), 0},
		"a broken neighbour":    {files("addons/n/a.yaml", settings, "addons/n/b.yaml", "{"), 0},
	} {
		t.Run(name, func(t *testing.T) {
			inCluster(t, func(c *cluster) {
				c.round(files(networkFile, networkPlugin("1")))

				writes := c.refuse("daemonsets", upgrade.answer)
				for range 2 {
					if report := c.round(upgrade.next); !hasFailure(report) || len(*writes) > 0 {
						c.Fatalf("got %+v and the writes %q, want a failure and none", report, *writes)
					}
				}

				c.server.Refuse(nil)
				c.round(files(networkFile, whole))
				c.has("!"+accounts+"network-1", accounts+"network-2")
			})
		})
	}
}

func TestAnObjectThatIsRefusedInANewNamespaceStopsItsAddon(t *testing.T) {
	inCluster(t, func(c *cluster) {
		c.round(files(networkFile, networkPlugin("1")))

		c.server.Refuse(func(r *http.Request) int {
			if strings.HasSuffix(r.URL.Path, "/gadgets/one") {
				return http.StatusUnprocessableEntity
			}
			return 0
		})
		report := c.round(files(networkFile, space+"---\n"+crd+"---\n"+gadget+"---\n"+networkPlugin("2")))
		if !hasFailure(report) {
			t.Errorf("got %+v, want a failure", report)
		}
		c.has(accounts+"network-1", "!"+accounts+"network-2")
	})
}

// The correction may be what brings the webhook or the operator back.
func TestAnAddonThatIsDownIsCorrectedWithoutAVerdict(t *testing.T) {
	inCluster(t, func(c *cluster) {
		c.round(files(networkFile, networkPlugin("1")))
		c.setPods(0, 0)

		c.round(files(networkFile, networkPlugin("2")+gadget))
		c.has(accounts+"network-1", accounts+"network-2")
	})
}

func TestAHookMayInstallTheKindsOfItsUpgrade(t *testing.T) {
	for _, installs := range []bool{true, false} {
		inCluster(t, func(c *cluster) {
			c.round(files("addons/app.yaml", configMap("always")+configMap("one")))
			hook := hookJob("crds", "pre-upgrade", "")
			next := files("addons/app.yaml", configMap("always")+configMap("two")+hook+gadget)
			c.round(next)

			if installs {
				next.Files = slices.Concat(next.Files, files("addons/crds.yaml", crd).Files)
			}
			c.end("crds", "Complete")
			c.round(next)

			old, upgraded := c.server.Has(configMaps+"one"), c.server.Has(configMaps+"two")
			if old == installs || upgraded != installs {
				t.Errorf("with the kind: %t; the old object exists: %t, and the new one: %t", installs, old, upgraded)
			}
		})
	}
}

func TestOnlyChangedObjectsGetADryRun(t *testing.T) {
	inCluster(t, func(c *cluster) {
		c.round(files(networkFile, networkPlugin("1")))

		var tried []string
		c.server.Refuse(func(r *http.Request) int {
			if r.URL.Query().Has("dryRun") {
				tried = append(tried, r.URL.Path)
			}
			return 0
		})
		c.round(files(networkFile, networkPlugin("1")+configMap("new")))

		if want := []string{"/" + configMaps + "new"}; !slices.Equal(tried, want) {
			t.Errorf("got %q, want %q", tried, want)
		}
	})
}

func TestADuplicateDoesNotStopTheOriginal(t *testing.T) {
	for _, copied := range []string{"addons/a.yaml", "addons/z.yaml"} {
		inCluster(t, func(c *cluster) {
			c.round(files("addons/m.yaml", configMap("one")))

			next := files("addons/m.yaml", configMap("one")+configMap("two"), copied, configMap("one"))
			slices.SortFunc(next.Files, func(a, b File) int { return strings.Compare(a.Name, b.Name) })
			report := c.round(next)
			if report[copied].State != status.AddonFailed || report["addons/m.yaml"].State != status.AddonApplied {
				t.Errorf("got %+v, want only %s to fail", report, copied)
			}
		})
	}
}

func TestADeletedNamespaceAndCRDReturnWithAChangedObject(t *testing.T) {
	inCluster(t, func(c *cluster) {
		installed := configMap("one") + space + "---\n" + crd + "---\n"
		c.round(files("addons/app.yaml", installed))

		crds := schema.GroupVersionResource{Group: "apiextensions.k8s.io", Version: "v1", Resource: "customresourcedefinitions"}
		err := errors.Join(c.client.Delete(c.Context(), kube.Namespaces, "", "gadgets", metav1.DeleteOptions{}),
			c.client.Delete(c.Context(), crds, "", "gadgets.example.org", metav1.DeleteOptions{}))
		if err != nil {
			t.Fatal(err)
		}

		c.round(files("addons/app.yaml", installed+gadget))
		c.has(gadgetAt)
	})
}

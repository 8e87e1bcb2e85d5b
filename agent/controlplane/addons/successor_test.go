package addons

import (
	"fmt"
	"log/slog"
	"net/http"
	"strings"
	"testing"
	"time"

	"rekindle/agent/kube"
	"rekindle/agent/status"
)

const (
	webhook   = "{apiVersion: admissionregistration.k8s.io/v1, kind: ValidatingWebhookConfiguration, metadata: {name: old}}\n---\n"
	webhookAt = "apis/admissionregistration.k8s.io/v1/validatingwebhookconfigurations/old"
)

// setPods reports on the three pods of the network plugin, as its controller does.
func (c *cluster) setPods(updated, available int) {
	c.Helper()
	c.edit(daemonSets, "network", fmt.Sprintf(`{"status": {"desiredNumberScheduled": 3, "currentNumberScheduled": 3,
		"updatedNumberScheduled": %d, "numberAvailable": %d}}`, updated, available), "controller", "status")
}

func TestOldObjectsStayUntilTheNewPodsAreAvailable(t *testing.T) {
	for _, file := range []string{networkFile, "addons/renamed.yaml"} {
		inCluster(t, func(c *cluster) {
			c.round(files(networkFile, networkPlugin("1")+webhook))
			next := files(file, networkPlugin("2"))

			for _, pods := range [][2]int{{0, 3}, {2, 3}, {3, 2}} {
				c.setPods(pods[0], pods[1])
				c.keeper = New(c.client, slog.New(slog.DiscardHandler))
				if a := c.round(next)[networkFile]; a.State != status.AddonWaiting || !strings.Contains(a.Note, "DaemonSet") {
					t.Errorf("with %v: got %+v, want it to wait for the DaemonSet", pods, a)
				}
				c.has(accounts+"network-1", accounts+"network-2", "!"+webhookAt)
			}

			c.setPods(3, 3)
			c.round(next)
			c.has("!" + accounts + "network-1")
		})
	}
}

func TestAnUpgradeWithoutProgressWarns(t *testing.T) {
	inCluster(t, func(c *cluster) {
		c.round(files(networkFile, networkPlugin("1")))
		next := files(networkFile, networkPlugin("2"))

		for _, step := range []struct {
			updated, available int
			want               string
		}{{1, 2, status.AddonWaiting}, {1, 3, status.AddonWaiting}, {1, 2, status.AddonFailed}} {
			c.setPods(step.updated, step.available)
			a := c.round(next)[networkFile]
			hasRemedy := strings.Contains(a.Error, "kubectl -n default delete serviceaccount network-1")
			if a.State != step.want || hasRemedy != (step.want == status.AddonFailed) {
				t.Errorf("%+v: got %+v", step, a)
			}
			<-time.After(rolloutPatience)
		}

		c.delete("serviceaccounts", "network-1")
		if a := c.round(next)[networkFile]; a.State != status.AddonApplied {
			t.Errorf("after the remedy: got %+v, want it applied", a)
		}
	})
}

// An undo that only removes something must not wait for the pods that it is going to cure.
func TestARemovalWaitsForNoUnchangedWorkload(t *testing.T) {
	inCluster(t, func(c *cluster) {
		c.round(files(networkFile, networkPlugin("1")+configMap("harm")))
		c.setPods(3, 0)

		c.round(files(networkFile, networkPlugin("1")))
		c.has("!" + configMaps + "harm")
	})
}

// The old objects may be those of the refused add-on under an earlier name. A webhook is only if that has one.
func TestARefusalKeepsTheOldObjectsOfOtherFiles(t *testing.T) {
	for successor, webhookStays := range map[string]string{"": "!", strings.Replace(webhook, "old", "new", 1): ""} {
		inCluster(t, func(c *cluster) {
			c.round(files("addons/old.yaml", configMap("old")+webhook+hookJob("uninstall", "pre-delete", "")))

			c.refuse("daemonsets", http.StatusForbidden)
			c.round(files(networkFile, networkPlugin("1")+successor))
			c.has(configMaps+"old", "!"+jobs+"uninstall", webhookStays+webhookAt)
		})
	}
}

func TestAnObjectThatWaitsForARefusedAddonGetsARemedy(t *testing.T) {
	inCluster(t, func(c *cluster) {
		c.round(files("addons/old.yaml", configMap("old")))
		c.refuse("daemonsets", http.StatusForbidden)
		c.round(files(networkFile, networkPlugin("1")))
		<-time.After(rolloutPatience)

		a := c.round(files(networkFile, networkPlugin("1")))["addons/old.yaml"]
		if a.State != status.AddonFailed || !strings.Contains(a.Error, "delete configmap old") {
			t.Errorf("got %+v, want a failure that names the command", a)
		}
	})
}

func TestAKeptObjectCancelsDeleteHooksThatHadToWait(t *testing.T) {
	inCluster(t, func(c *cluster) {
		c.round(files("addons/old.yaml", configMap("old")+hookJob("uninstall", "pre-delete", "")))
		c.edit(kube.ConfigMaps, "old", `{"metadata": {"annotations": {"rekindle/keep": "true"}}}`, "kubectl")

		for _, answer := range []int{http.StatusForbidden, 0} {
			c.refuse("daemonsets", answer)
			c.round(files(networkFile, networkPlugin("1")))
			c.has(configMaps+"old", "!"+jobs+"uninstall")
		}
	})
}

package addons

import (
	"fmt"
	"log/slog"
	"net/http"
	"slices"
	"strings"
	"testing"

	"k8s.io/apimachinery/pkg/runtime/schema"

	"rekindle/agent/controlplane/addons/objects"
	"rekindle/agent/kube"
	"rekindle/agent/status"
)

const jobs = "apis/batch/v1/namespaces/default/jobs/"

func hookJob(name, events, more string) string {
	return fmt.Sprintf("apiVersion: batch/v1\nkind: Job\nmetadata: {name: %s, annotations: {helm.sh/hook: %q%s}}\nspec: {ttlSecondsAfterFinished: 0}\n---\n",
		name, events, more)
}

// chart has an ordinary object with the given name, one that all versions have, and a Job for each event.
func chart(name string) string {
	text := configMap(name) + configMap("always")
	for _, event := range []string{"pre-install", "post-install", "pre-upgrade", "post-upgrade", "pre-delete", "post-delete", "pre-rollback", "test"} {
		text += hookJob(event, event, "")
	}
	return text
}

// end gives a Job a condition, as its controller does.
func (c *cluster) end(name, condition string) {
	c.Helper()
	c.edit(jobResource, name, `{"status": {"conditions": [{"type": "`+condition+`", "status": "True"}]}}`, "controller", "status")
}

// settle runs rounds, each by another master, and completes every Job that appears. It returns what happened, in order.
func (c *cluster) settle(want Wanted) (events []string) {
	c.Helper()
	for range 10 {
		c.keeper = New(c.client, slog.New(slog.DiscardHandler))
		c.round(want)
		at := slices.IndexFunc(allHooks, func(name string) bool { return c.server.Has(jobs + name) })
		if at < 0 {
			return events
		}
		events = append(events, fmt.Sprint(allHooks[at], " sees ", c.configMaps()))
		c.end(allHooks[at], "Complete")
	}
	c.Fatalf("the hooks do not end: %q", events)
	return nil
}

var (
	allHooks    = []string{"pre-install", "post-install", "pre-upgrade", "post-upgrade", "pre-delete", "post-delete", "pre-rollback", "test"}
	jobResource = schema.GroupVersionResource{Group: "batch", Version: "v1", Resource: "jobs"}
)

func (c *cluster) configMaps() []string {
	return slices.DeleteFunc([]string{"one", "two"}, func(name string) bool { return !c.server.Has(configMaps + name) })
}

func (c *cluster) happens(want Wanted, events ...string) {
	c.Helper()
	if got := c.settle(want); !slices.Equal(got, events) {
		c.Errorf("got %q, want %q", got, events)
	}
}

func TestHooksRunOnceAtTheirEvents(t *testing.T) {
	inCluster(t, func(c *cluster) {
		c.happens(files("addons/app.yaml", chart("one")), "pre-install sees []", "post-install sees [one]")
		c.happens(files("addons/app.yaml", chart("one")))
		c.happens(files("addons/app.yaml", chart("two")), "pre-upgrade sees [one]", "post-upgrade sees [two]")
		c.happens(files("addons/none.yaml", ""), "pre-delete sees [two]", "post-delete sees []")
		c.has("!api/v1/namespaces/kube-system/secrets/" + hooksSecret("addons/app.yaml"))
		c.happens(files("addons/app.yaml", chart("one")), "pre-install sees []", "post-install sees [one]")
	})
}

// A step that fails before the objects are applied must not make them look removed.
func TestAFailedStepDeletesNothing(t *testing.T) {
	for _, refused := range []string{"/secrets/", "/jobs/", "/apis/batch/"} {
		inCluster(t, func(c *cluster) {
			c.settle(files("addons/app.yaml", chart("one")))
			c.server.Refuse(func(r *http.Request) int {
				if strings.Contains(r.URL.Path, refused) {
					return http.StatusForbidden
				}
				return 0
			})
			c.keeper = New(c.client, slog.New(slog.DiscardHandler))
			next := configMap("one") + hookJob("post-upgrade", "post-upgrade", "")
			if a := c.round(files("addons/app.yaml", next))["addons/app.yaml"]; a.State != status.AddonFailed {
				t.Errorf("without %s: %+v", refused, a)
			}
			c.has(configMaps + "one")
		})
	}
}

// A pre-install hook may create a password. It must not run over a chart that Helm has installed, or run again after the objects.
func TestInstallHooksRunOnlyBeforeTheObjects(t *testing.T) {
	inCluster(t, func(c *cluster) {
		c.server.Put(t, configMaps+"one", map[string]any{})
		c.happens(files("addons/app.yaml", chart("one")), "pre-upgrade sees [one]", "post-upgrade sees [one]")
	})
	inCluster(t, func(c *cluster) {
		want := files("addons/app.yaml", chart("one"))
		c.round(want)
		c.end("pre-install", "Complete")
		c.round(want)
		c.end("post-install", "Failed")
		c.happens(files("addons/app.yaml", chart("one")+"# corrected"), "post-install sees [one]")
	})
}

// A Job that an earlier installation has left does not count for the next one.
func TestHooksRunAgainAfterARemoval(t *testing.T) {
	inCluster(t, func(c *cluster) {
		want := files("addons/app.yaml", configMap("one")+strings.Replace(hookJob("a", "pre-install", ""), "ttlSecondsAfterFinished: 0", "", 1))
		for range 2 {
			if a := c.round(want)["addons/app.yaml"]; a.State != status.AddonWaiting {
				t.Errorf("%+v", a)
			}
			c.end("a", "Complete")
			c.round(want)
			c.has(configMaps+"one", jobs+"a")
			c.round(files("addons/app.yaml", ""))
		}
	})
}

func TestAChartIsHeldWithItsFiles(t *testing.T) {
	r := &round{held: []string{"addons/app/templates/a.yaml"}}
	if !r.isHeld("addons/app/"+Rendered) || r.isHeld("addons/ap/"+Rendered) || r.isHeld("addons/app/new.yaml") {
		t.Errorf("with %q, only the rendered file of that directory must be held", r.held)
	}
}

// A delete hook may take the pod network away. It must run only when the chart really goes.
func TestDeleteHooksDoNotRun(t *testing.T) {
	for name, next := range map[string]Wanted{
		"a renamed file":         files("addons/new.yaml", chart("one")),
		"a renamed, broken file": files("addons/new.yaml", chart("one")+"\tbroken"),
		"a file without hooks":   files("addons/app.yaml", configMap("one")),
		"objects that move":      files("addons/app.yaml", "", "addons/new.yaml", configMap("one")),
		"no add-ons at all":      {Partial: ErrNone},
		"an unreadable store":    {Partial: errRunning},
		"a kept object":          files("addons/none.yaml", ""),
	} {
		t.Run(name, func(t *testing.T) {
			inCluster(t, func(c *cluster) {
				c.settle(files("addons/app.yaml", chart("one")))
				if name == "a kept object" {
					c.edit(kube.ConfigMaps, "one", `{"metadata": {"annotations": {"rekindle/keep": "true"}}}`, "kubectl")
				}
				if events := c.settle(next); strings.Contains(fmt.Sprint(events), "delete") {
					t.Errorf("got %q", events)
				}
				c.has(configMaps + "one")
			})
		})
	}
}

func TestAFailedHookStopsItsFileOnly(t *testing.T) {
	inCluster(t, func(c *cluster) {
		want := files("addons/app.yaml", chart("one"), "addons/other.yaml", configMap("two"))
		if a := c.round(want)["addons/app.yaml"]; a.State != status.AddonWaiting || !strings.Contains(a.Note, "pre-install hook Job default/pre-install") {
			t.Errorf("%+v", a)
		}
		c.end("pre-install", "Failed")
		if a := c.round(want)["addons/app.yaml"]; a.State != status.AddonFailed || !strings.Contains(a.Error, "it has failed") {
			t.Errorf("%+v", a)
		}
		c.has("!"+configMaps+"one", configMaps+"two")

		want.Files[0].Text = append(want.Files[0].Text, "# corrected\n"...)
		c.happens(want, "pre-install sees [two]", "post-install sees [one two]")
	})
}

func TestHooksRunByWeight(t *testing.T) {
	inCluster(t, func(c *cluster) {
		account := "apiVersion: v1\nkind: ServiceAccount\nmetadata: {name: z, annotations: {helm.sh/hook: pre-install, helm.sh/hook-delete-policy: hook-succeeded}}\n"
		want := files("addons/app.yaml", hookJob("a", "pre-install", "")+hookJob("b", "pre-install", `, helm.sh/hook-weight: "-1"`)+account)
		const accountAt = "api/v1/namespaces/default/serviceaccounts/z"

		c.round(want)
		c.has(jobs+"b", "!"+accountAt, "!"+jobs+"a")
		c.end("b", "Complete")
		c.round(want)
		c.has(accountAt, jobs+"a")
		c.end("a", "Complete")
		c.round(want)
		c.has("!"+accountAt, "!"+jobs+"a", "!"+jobs+"b")
	})
}

// Earlier releases applied hooks as ordinary objects. A pod may still use such a ConfigMap.
func TestHooksOfEarlierReleases(t *testing.T) {
	inCluster(t, func(c *cluster) {
		c.round(files("addons/app.yaml", configMap("one")+configMap("two")+configMap("test")))
		hooked := func(name, event string) string {
			return strings.Replace(configMap(name), "}", ", annotations: {helm.sh/hook: "+event+"}}", 1)
		}
		c.happens(files("addons/app.yaml", configMap("one")+hooked("two", "pre-install")+hooked("test", "test")+hookJob("pre-install", "pre-install", "")))
		c.has(configMaps+"one", configMaps+"two", "!"+configMaps+"test")
	})
}

func TestMissingNamespacesAreCreated(t *testing.T) {
	inCluster(t, func(c *cluster) {
		shop := objects.NamespaceLine + "shop\n" + configMap("one")
		c.round(files("addons/app.yaml", shop, "addons/broken.yaml", "\t"+space))
		c.has("!api/v1/namespaces/shop")
		if a := c.round(files("addons/app.yaml", shop))["addons/app.yaml"]; a.State != status.AddonApplied {
			t.Errorf("%+v", a)
		}
		c.has("api/v1/namespaces/shop/configmaps/one")
	})
}

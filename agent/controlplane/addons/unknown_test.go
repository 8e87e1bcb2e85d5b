package addons

import (
	"errors"
	"strings"
	"testing"

	"rekindle/agent/kube"
	"rekindle/agent/status"
)

// Objects stay while any file cannot be read, because they may have moved to that file.
func TestRenamedFileThatCannotBeRead(t *testing.T) {
	for name, renamed := range map[string]File{
		"a typo":            {Name: "addons/20-app.yaml", Text: []byte(configMap("app") + "kind: [\n")},
		"a failed download": {Name: "addons/20-app.yaml", Err: errors.New("503 SlowDown")},
	} {
		t.Run(name, func(t *testing.T) {
			inCluster(t, func(c *cluster) {
				c.round(files("addons/app.yaml", configMap("app")))
				c.has(configMaps + "app")

				report := c.round(Wanted{Files: []File{renamed}})
				c.has(configMaps + "app")
				if a := report["addons/app.yaml"]; a.State != status.AddonLeft || !strings.Contains(a.Note, renamed.Name) {
					t.Errorf("got %+v, want a note that names %s", a, renamed.Name)
				}

				c.round(files(renamed.Name, configMap("other")))
				c.has("!" + configMaps + "app")
			})
		})
	}
}

// A master that takes over while the store is unreachable has the add-ons of its last time as the leader in its cache. It must not put
// them back over newer ones.
func TestStaleCacheIsNotApplied(t *testing.T) {
	inCluster(t, func(c *cluster) {
		version := func(v string) string {
			return "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: app}\ndata: {version: " + v + "}\n---\n"
		}
		old := files("addons/app.yaml", version("old")+configMap("removed"))
		c.round(old)
		c.round(files("addons/app.yaml", version("new")))
		c.has("!" + configMaps + "removed")

		old.Partial = errors.New("the store cannot be read: no route to host")
		old.Files = append(old.Files, files(Builtin+"/dns/map.yaml", configMap("dns")).Files...)
		c.round(old)
		c.has("!"+configMaps+"removed", configMaps+"dns")
		if got := c.field(kube.ConfigMaps, "app", "data", "version"); got != "new" {
			t.Errorf("the add-on went back to version %v", got)
		}
	})
}

// A built-in add-on does not overwrite its replacement while the store's file is unknown.
func TestReplacedBuiltinStaysOut(t *testing.T) {
	service := func(from string) string {
		return "apiVersion: v1\nkind: Service\nmetadata: {name: dns, namespace: default, labels: {from: " + from + "}}\n"
	}
	own := Builtin + "/coredns/service.yaml"
	both := files(own, service("agent"), "addons/dns.yaml", service("store"))

	for name, want := range map[string]Wanted{
		"a stale store": {Files: both.Files, Partial: errors.New("no answer")},
		"a typo":        files(own, service("agent"), "addons/dns.yaml", "kind: [\n"),
	} {
		inCluster(t, func(c *cluster) {
			c.round(both)
			c.round(want)
			if got := c.field(kube.Services, "dns", "metadata", "labels", "from"); got != "store" {
				c.Errorf("%s: the Service is from the %v, want the store's", name, got)
			}
		})
	}
}

package addons

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"rekindle/agent/status"
)

// A cluster that predates add-on support does not apply the files already in its store.
func TestAnUpgradeAppliesNoOldFiles(t *testing.T) {
	inCluster(t, func(c *cluster) {
		time.Sleep(newClusterAge + time.Minute)
		old := files("addons/a.yaml", configMap("a"), "addons/broken.yaml", "kind: [\n")
		builtin := files(Builtin+"/dns/map.yaml", configMap("dns"))

		// The store fails at first, so the file list is incomplete.
		part := Wanted{Files: append(slices.Clone(builtin.Files), old.Files[0]), Partial: errors.New("no answer")}
		c.round(part)
		c.has(configMaps+"dns", "!"+configMaps+"a")

		all := Wanted{Files: append(slices.Clone(builtin.Files), old.Files...)}
		for range 2 {
			report := c.round(all)
			for _, f := range old.Files {
				if a := report[f.Name]; a.State != status.AddonHeld || a.Error != "" || !strings.Contains(a.Note, "kubectl") {
					t.Errorf("%+v", a)
				}
			}
			c.has(configMaps+"dns", "!"+configMaps+"a")
			all.Files = append(all.Files, files("addons/new.yaml", configMap("new")).Files...)
		}
		c.has(configMaps + "new")

		c.record(`{"data":{"held":""}}`) // as the note says
		c.round(all)
		c.has(configMaps+"a", configMaps+"new")
	})
}

func TestANewClusterAppliesAllFiles(t *testing.T) {
	for name, first := range map[string]Wanted{"with files": files("addons/a.yaml", configMap("a")), "without": {Partial: ErrNone}, "no answer": {Partial: errors.New("no answer")}} {
		t.Run(name, func(t *testing.T) {
			inCluster(t, func(c *cluster) {
				c.round(first)
				time.Sleep(2 * newClusterAge)
				c.round(files("addons/a.yaml", configMap("a"), "addons/b.yaml", configMap("b")))
				c.has(configMaps+"a", configMaps+"b")
			})
		})
	}
}

// An old cluster with no add-ons in its store applies the first ones that are added.
func TestAnOldClusterWithoutFilesHoldsNone(t *testing.T) {
	inCluster(t, func(c *cluster) {
		time.Sleep(2 * newClusterAge)
		c.round(Wanted{Partial: ErrNone})
		c.round(files("addons/a.yaml", configMap("a")))
		c.has(configMaps + "a")
	})
}

// A cluster that has moved in is old, but its store is new.
func TestAClusterThatMovedInAppliesAllFiles(t *testing.T) {
	inCluster(t, func(c *cluster) {
		time.Sleep(2 * newClusterAge)
		want := files("addons/a.yaml", configMap("a"))
		want.MovedIn = func(context.Context) (bool, error) { return true, nil }
		c.round(want)
		c.has(configMaps + "a")
	})
}

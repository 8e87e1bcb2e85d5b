package addons

import (
	"testing"

	"rekindle/agent/status"
)

func TestReturnedChartEndsItsUninstallJob(t *testing.T) {
	for name, tc := range map[string]struct {
		event, file string
		hooks       bool
	}{
		"before its objects go": {"pre-delete", "addons/app.yaml", true},
		"after they have gone":  {"post-delete", "addons/app.yaml", true},
		"without hooks":         {"pre-delete", "addons/app.yaml", false},
		"in another file":       {"pre-delete", "addons/other.yaml", true},
	} {
		t.Run(name, func(t *testing.T) {
			inCluster(t, func(c *cluster) {
				text := configMap("one") + hookJob("uninstall", tc.event, "")
				c.round(files("addons/app.yaml", text))
				c.round(files("addons/none.yaml", ""))
				c.round(files("addons/none.yaml", ""))
				c.has(jobs + "uninstall")

				if !tc.hooks {
					text = configMap("one")
				}
				got := c.round(files(tc.file, text))[tc.file]
				if runs := c.server.Has(jobs + "uninstall"); runs || got.State != status.AddonApplied {
					c.Errorf("the Job exists: %t; the status is %+v; want no Job, and applied", runs, got)
				}
			})
		})
	}
}

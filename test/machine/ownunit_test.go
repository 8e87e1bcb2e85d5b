//go:build machine

package machine

import (
	"errors"
	"maps"
	"strings"
	"testing"
	"time"

	"rekindle/test/storm/witness/wait"
)

// TestOwnUnit publishes files with which the agent does not start, or is cut off. The node goes back by itself, and takes the correction.
func TestOwnUnit(t *testing.T) {
	const nice = `units: [{name: rekindle.service, state: stopped, dropIns: {10-more.conf: "[Service]\nNice=1\n"}}]`
	for name, mistake := range map[string]string{
		"drop-in":   `units: [{name: rekindle.service, dropIns: {10-more.conf: "[Service]\nExecStartPre=/bin/false\n"}}]`,
		"and-more":  `units: [{name: rekindle.service, dropIns: {10-more.conf: "[Service]\nExecStartPre=/bin/false\n"}}, {name: a.service, state: enabled}]`,
		"refused":   `units: [{name: rekindle.service, dropIns: {10-more.conf: "[Service]\nExecStart=/bin/true\n"}}]`,
		"unit":      `units: [{name: rekindle.service, content: "[Service]\nExecStart=/bin/sleep 86400\n"}]`,
		"variables": `files: [{path: /etc/rekindle/agent.env, content: "AWS_EC2_METADATA_SERVICE_ENDPOINT=http://127.0.0.1:9\n"}]`,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := newCluster(t)
			m := c.node("store: "+c.Store()+"\ntimeouts: {resync: 10s}\n", nil)
			m.boot()
			m.until("rekindle.service", "ActiveState", "active")
			files := m.run("sh", "-c", "cd /etc/rekindle && sha256sum agent.env *.yaml")
			await := func(what string, done func() bool) {
				wait.Within(t, 5*time.Minute, what, func() error {
					if !done() {
						return errors.New("not yet")
					}
					return nil
				})
			}
			publish := func(setting string) {
				content := maps.Clone(published)
				content["cluster.yaml"] += setting + "\n"
				c.publish(content)
			}

			publish(mistake)
			await("the node goes back", func() bool { return strings.Contains(m.journal("-t", "rekindle"), "goes back to the previous") })
			t.Log(m.run("journalctl", "-t", "rekindle", "-o", "cat", "--output-fields=ERROR", "--grep", "goes back to the previous"))

			publish(nice)
			await("the agent runs with the correction", func() bool {
				niceness, _ := m.Run(t.Context(), "sh", "-c", "cut -d' ' -f19 /proc/$(systemctl show -p MainPID --value rekindle)/stat")
				return niceness == "1" && strings.Contains(m.journal("-t", "rekindle"), "is healthy with the publication")
			})
			if now := m.run("sh", "-c", "cd /etc/rekindle && sha256sum agent.env *.yaml"); now != files {
				t.Errorf("the files are\n%s\nwant the image's:\n%s", now, files)
			}
			if starts := strings.Count(m.journal("-u", "clock.service"), "Started"); starts != 1 {
				t.Errorf("the role's service was started %d times, want once", starts)
			}
		})
	}
}

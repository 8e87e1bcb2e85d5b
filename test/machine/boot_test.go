//go:build machine

package machine

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"rekindle/test/fake/cloud"
	"rekindle/test/lab/boots/site"
	"rekindle/test/machine/nspawn"
)

// cluster is a region whose store defines a role with one minimal service. The tests of package kubernetes cover real nodes.
type cluster struct {
	*site.Site
	t *testing.T
}

// published is the store's content, by path.
var published = map[string]string{
	"cluster.yaml":                "cluster: demo\nkubernetes: {version: 1.37.3}\n",
	"bin/clock":                   "#!/bin/sh\nexec sleep infinity\n",
	"roles/clock/role.yaml":       "description: a clock\nassets: [{object: bin/clock, path: /usr/local/bin/clock}]\nunits: [{name: clock.service}]\n",
	"roles/clock/rootfs/" + clock: "[Unit]\nDescription=A clock\n[Service]\nExecStart=/usr/local/bin/clock\n",
}

const clock = "etc/systemd/system/clock.service"

func newCluster(t *testing.T) *cluster {
	t.Helper()
	opened, err := site.Open(t.Context(), site.Options{Region: region, Dir: t.TempDir(), Programs: programs, Stores: stores})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := opened.Close(); err != nil {
			t.Error(err)
		}
	})
	c := &cluster{opened, t}
	c.publish(published)
	return c
}

// publish publishes files, by path.
func (c *cluster) publish(files map[string]string) {
	t := c.t
	t.Helper()
	assets := t.TempDir()
	for name, text := range files {
		path := filepath.Join(assets, name)
		if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, []byte(text), 0o644)); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := c.Publish(t.Context(), assets, c.Store()); err != nil {
		t.Fatal(err)
	}
}

// node launches an instance and returns its machine, powered off, with the given extra files on its disk.
func (c *cluster) node(userData string, files map[string]string) *machine {
	c.t.Helper()
	instance, err := c.Launch("clock", cloud.InstanceSpec{
		Metadata: cloud.MetadataOptions{Tags: true}, UserData: []byte(userData),
		Tags: map[string]string{"rekindle:role": "clock", "rekindle:cluster": "demo"},
	}, nil)
	if err != nil {
		c.t.Fatal(err)
	}
	if err := instance.ServeMetadata(c.t.Context(), 1); err != nil {
		c.t.Fatal(err)
	}
	image, err := os.ReadFile(instance.Path("/etc/rekindle/10-site.yaml"))
	if err != nil {
		c.t.Fatal(err)
	}
	// The IAM audit reads this directory, not the machine's disk, where a script may name the store.
	if err := os.WriteFile(instance.Path("/etc/rekindle/20-store.yaml"), []byte("store: "+c.Store()+"\n"), 0o644); err != nil {
		c.t.Fatal(err)
	}
	all := map[string]string{
		"/etc/rekindle/10-site.yaml": string(image),
		"/etc/rekindle/agent.env":    "AWS_EC2_METADATA_SERVICE_ENDPOINT=" + instance.Endpoint + "\n",
	}
	for path, text := range files {
		all[path] = text
	}
	return newMachine(c.t, nspawn.Options{Files: all})
}

// after is a user's unit that needs the node to be ready.
const after = `[Unit]
After=rekindle-ready.target
[Service]
Type=oneshot
RemainAfterExit=yes
ExecStart=/usr/bin/rekindle status
[Install]
WantedBy=rekindle-ready.target
`

// TestBoot boots the role with the agent in its sandbox. The service survives a restart and a kill of the agent, and comes back after a
// reboot.
func TestBoot(t *testing.T) {
	c := newCluster(t)
	m := c.node("store: "+c.Store()+"\n", map[string]string{"/etc/systemd/system/after.service": after})
	m.chroot("systemctl", "enable", "after.service")
	m.boot()
	for _, unit := range []string{"rekindle.service", "after.service", "clock.service", "rekindle-ready.target", "multi-user.target"} {
		m.until(unit, "ActiveState", "active")
	}
	m.noCycle()
	t.Log(m.run("rekindle", "status"))
	console, err := os.ReadFile(m.Console)
	if err != nil {
		t.Fatal(err)
	}
	if !strings.Contains(string(console), "rekindle: READY clock") {
		t.Error("the console has no line of the agent's")
	}
	if denied := m.run("sh", "-c", "journalctl -b -t rekindle | grep -i -E 'permission|not permitted|read-only' || true"); denied != "" {
		t.Errorf("the sandbox is in the way: %s", denied)
	}
	if failed := m.run("systemctl", "list-units", "--failed", "--plain", "--no-legend"); failed != "" {
		t.Errorf("failed units: %s", failed)
	}

	service, agent := m.property("clock.service", "MainPID"), m.property("rekindle.service", "MainPID")
	m.run("sh", "-c", "chown 1 /usr/local/bin/clock && chmod 700 /usr/local/bin/clock") // repairing this needs CAP_DAC_OVERRIDE and CAP_FOWNER
	m.run("systemctl", "restart", "rekindle.service")                                   // returns when the node is ready
	if mode := m.run("stat", "--format=%a", "/usr/local/bin/clock"); mode != "755" {
		t.Errorf("the program has mode %s", mode)
	}
	m.run("systemctl", "kill", "--signal=KILL", "--kill-who=main", "rekindle.service")
	m.eventually("the agent is back", func() bool {
		return m.property("rekindle.service", "NRestarts") == "1" && m.property("rekindle.service", "ActiveState") == "active"
	})
	if again := m.property("rekindle.service", "MainPID"); again == agent || again == "0" {
		t.Errorf("the agent's PID is %s, was %s", again, agent)
	}
	if again := m.property("clock.service", "MainPID"); again != service {
		t.Errorf("the service's PID is %s, was %s", again, service)
	}

	if err := m.PowerOff(t.Context()); err != nil {
		t.Fatal(err)
	}
	m.boot()
	m.until("after.service", "ActiveState", "active")
	m.until("clock.service", "ActiveState", "active")
	m.noCycle()
}

// TestUserDataScript passes the configuration in a script that cloud-init runs at the end of the boot, while the agent waits for it. The
// two must not deadlock.
func TestUserDataScript(t *testing.T) {
	c := newCluster(t)
	script := "#!/bin/sh\nset -e\nrekindle up --config - <<END\nstore: " + c.Store() + "\nEND\necho handed over > /run/script\n"
	m := c.node("", map[string]string{
		"/etc/cloud/cloud.cfg.d/90-seed.cfg":    "datasource_list: [NoCloud]\n",
		"/var/lib/cloud/seed/nocloud/user-data": script,
		"/var/lib/cloud/seed/nocloud/meta-data": "instance-id: i-1\n",
		"/etc/cloud/ds-identify.cfg":            "policy: enabled\n",
	})
	m.boot()
	m.until("cloud-final.service", "ActiveState", "active") // the unit fails if the script does
	if out := m.run("cat", "/run/script"); out != "handed over" {
		t.Errorf("the script: %s", out)
	}
	m.until("rekindle.service", "ActiveState", "active")
	m.until("clock.service", "ActiveState", "active")
	m.until("rekindle-ready.target", "ActiveState", "active")
	m.noCycle()
	t.Log(m.run("rekindle", "status"))
}

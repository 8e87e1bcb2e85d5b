//go:build kubernetes

package guest

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"rekindle/agent/status"
	"rekindle/test/machine/kubernetes/cluster"
	"rekindle/test/machine/nspawn"
	"rekindle/test/machine/region"
	"rekindle/test/storm/witness/wait"
)

// onlyEtcd leaves the master no other pod, because an emulated API server misses its own deadlines at its start.
func onlyEtcd(o *cluster.Options) {
	for _, name := range []string{"apiServer", "controllerManager", "scheduler", "proxy", "dns"} {
		o.Kubernetes += ", " + name + ": {disabled: true}"
	}
	o.Lean, o.Config = true, `kubelet: {extraArgs: {register-node: "false"}}`+"\n"
}

func TestMachines(t *testing.T) {
	if !nspawn.OnlyVersion2() {
		t.Fatal("this host has cgroup v1")
	}
	c, err := cluster.Open(context.WithoutCancel(t.Context()), options)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { closeCluster(t, c) })

	if err := errors.Join(c.Fill(t.Context(), options.Store()), c.Launch(1, 0)); err != nil {
		t.Fatal(err)
	}
	first := awaitMaster(t, c)
	group := filepath.Join(nspawn.UnifiedRoot(), "machine-"+first.ID)
	awaitLine(t, group+"/cpu.weight", "400")
	awaitLine(t, group+"/payload/kubepods.slice/*/*/cri-containerd-*/cgroup.events", "populated 1")
	awaitLine(t, group+"/payload/kubepods.slice/*/*/cri-containerd-*/memory.oom.group", "1")

	if err := first.Freeze(true); err != nil {
		t.Fatal(err)
	}
	awaitLine(t, group+"/cgroup.events", "frozen 1")

	c.Cloud.Terminate(first.ID)
	c.Cloud.Settle()
	if _, err := os.Stat(group); err == nil {
		t.Errorf("%s is left of a terminated machine", group)
	}
	awaitMaster(t, c)
}

// awaitMaster waits for etcd, and for the backup that a successor needs. Without an API server the node never becomes ready.
func awaitMaster(t *testing.T, c *cluster.Cluster) (master *region.Machine) {
	t.Helper()
	took := wait.Within(t, 8*time.Minute, "the master", func() error {
		all := c.Machines()
		if len(all) == 0 {
			return errors.Join(errors.New("none is launched"), c.Err())
		}
		master = all[0]
		s, err := master.Status()
		if err == nil && !slices.ContainsFunc(s.Etcd, func(e status.Etcd) bool { return e.Backup != nil && e.Backup.Count > 0 }) {
			err = fmt.Errorf("%s: %s %v", s.State, s.Message, s.Waits)
		}
		return err
	})
	t.Logf("etcd's pod on %s leads, with a backup, after %s", master.ID, took)
	return master
}

// awaitLine waits until a file that matches a pattern has a line.
func awaitLine(t *testing.T, pattern, line string) {
	t.Helper()
	wait.Within(t, time.Minute, pattern, func() error {
		files, err := filepath.Glob(pattern)
		for _, file := range files {
			if text, _ := os.ReadFile(file); strings.Contains("\n"+string(text), "\n"+line+"\n") {
				t.Logf("%s: %s", pattern, line)
				return nil
			}
		}
		return errors.Join(err, fmt.Errorf("none of %d files has %q", len(files), line))
	})
}

func closeCluster(t *testing.T, c *cluster.Cluster) {
	for _, m := range c.Machines() {
		if t.Failed() && m.Up() == nil {
			t.Log(m.Run(context.Background(), "journalctl", "--no-pager", "--lines=100"))
		}
	}
	if err := c.Close(); err != nil {
		t.Error(err)
	}
}

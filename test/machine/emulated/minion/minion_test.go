//go:build kubernetes

// Package minion boots one node as users have it: from Packer's image, on a distribution's kernel with cgroup v2, XFS and cloud-init, with
// AWS's own endpoint names, and without any setting for tests. QEMU emulates it. Its master runs natively.
package minion

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"rekindle/test/fake/cloud"
	"rekindle/test/lab/labtest"
	"rekindle/test/machine/kubernetes/cluster"
	"rekindle/test/machine/nspawn"
	"rekindle/test/machine/vm/qemu"
	"rekindle/test/storm/witness/wait"
)

var (
	given   = cluster.AddFlags("minion")
	options cluster.Options
)

func TestMain(m *testing.M) {
	os.Exit(given.Main(m.Run, &options, func(o *cluster.Options) {
		o.Name, o.APIPort = "prod.k8s.local", 443
		o.ECR, o.NetworkPolicies, o.Lean, o.Prepared = true, true, true, makeBase

		// The master checks the minion's identity with STS, so it must know it by the same name.
		o.Machine = func(m *nspawn.Options) error {
			m.Files["/etc/rekindle/10-image.yaml"], m.Files["/etc/resolv.conf"] = cluster.MachineYAML, "nameserver 10.61.0.1\n"
			return nil
		}
	}))
}

// world is the cluster with its minion.
type world struct {
	*testing.T // of the current step
	cluster    *cluster.Cluster
	instance   *cloud.Instance
	disk       string
	machine    *qemu.Machine
}

func TestMinion(t *testing.T) {
	w := &world{T: t}
	w.check(errors.Join(os.RemoveAll(given.Out), os.MkdirAll(given.Out, 0o755)))
	labtest.Step(&w.T, "Packer builds the image", func(t *testing.T) { w.check(buildImage(t.Context())) })

	var err error
	w.cluster, err = cluster.Open(context.WithoutCancel(t.Context()), options)
	w.check(err)
	defer w.close(t)
	w.launch(t.Context())
	w.check(w.cluster.Launch(1, 0))

	labtest.Step(&w.T, "it joins", func(*testing.T) { w.boot() })

	// These do not depend on each other, and a second run takes long: so a failure does not end the test.
	for _, step := range []struct {
		name string
		do   func()
	}{
		{"nothing is overridden", w.inspect},
		{"SELinux enforces, and the labels stay right", w.enforce},
		{"the security groups keep it from etcd", w.knock},
		{"a memory limit ends a container", w.exceedMemory},
		{"it pulls from ECR", w.pull},
		{"a NetworkPolicy is enforced", w.isolate},
		{"pods end in order at a shutdown", w.shutDown},
		{"a full disk evicts a pod", w.fillDisk},
	} {
		t.Run(step.name, func(t *testing.T) {
			w.T = t
			step.do()
		})
	}
}

func (w *world) inspect() {
	w.expect("stat -f -c %T / /sys/fs/cgroup", `^xfs\ncgroup2fs\n`)
	w.expect("uname -m", "^"+minionKind().uname)
	w.expect("cat /run/cloud-init/cloud-id", `^aws`)
	w.expect("find /etc/rekindle -maxdepth 1 -name '*.yaml'; systemctl --failed --no-legend", `^$`)
	w.expect("runc --version | head -n 1", regexp.QuoteMeta(options.Versions.Runc))
	w.expect("ss -Hltnp sport = 443", `127.0.0.1:443 .*"rekindle"`)
	w.expect("cat /proc/$(pgrep -x kubelet)/oom_score_adj", `^-999`)
	w.expect("rekindle status | head -n 1", `(?i)ready`)
	if *debian13 {
		w.expect("cat /etc/debian_version; uname -r; getenforce", `^13\..*\n6\.12\..*\nPermissive\n`)
	}
}

func (w *world) knock() {
	master := w.cluster.Machines()[0].PrivateIP
	w.expect(fmt.Sprintf("for port in 443 2379; do timeout 10 bash -c \": </dev/tcp/%s/$port\"; echo $?; done", master), `^0\n124\n`)

	got, want := strings.Join(w.cluster.Net.Refused(), "; "), fmt.Sprintf("%s to tcp %s:2379", w.instance.PrivateIP, master)
	if !strings.Contains(got, want) {
		w.Errorf("the network has refused %q, want %q", got, want)
	}
}

// close saves the logs, and ends all machines.
func (w *world) close(t *testing.T) {
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Minute)
	defer cancel()

	var err error
	if w.machine != nil {
		journal, _ := w.ssh(ctx, "journalctl --no-pager") // the machine may be off
		pods, _ := w.cluster.Kubectl(ctx, "describe", "pods", "--all-namespaces")
		err = os.WriteFile(filepath.Join(given.Out, "minion.log"), []byte(journal+pods), 0o644)
		w.machine.Cut()
	}
	t.Log("the network has refused:", w.cluster.Net.Refused())
	if err := errors.Join(err, w.cluster.Close(), w.cluster.SaveLogs(given.Out)); err != nil {
		t.Error(err)
	}
}

func (w *world) check(err error) {
	w.Helper()
	if err != nil {
		w.Fatal(err)
	}
}

// await asks slowly, because the emulation needs the processors.
func (w *world) await(what string, limit time.Duration, ask func() error) {
	w.Helper()
	took := wait.Within(w.T, limit, what, func() error {
		err := ask()
		if err != nil {
			time.Sleep(3 * time.Second)
		}
		return err
	})
	w.Logf("%s after %s", what, took)
}

// expect checks what a command prints on the minion.
func (w *world) expect(command, pattern string) {
	w.Helper()
	got, err := w.ssh(w.Context(), command)
	w.Logf("$ %s\n%s", command, got)
	if err != nil || !regexp.MustCompile(pattern).MatchString(got) {
		w.Errorf("want %s (%v)", pattern, err)
	}
}

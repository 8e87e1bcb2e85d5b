//go:build kubernetes

package main

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"rekindle/agent/status/reasons"
)

// TestRollback goes back to a backup that has neither the minion nor its pod.
func TestRollback(t *testing.T) {
	life(t, options, []step{
		{"two nodes are Ready", bootLimit, launch(1, 1)},
		{"one master rolls back", 4 * time.Minute, rollBackPastMinion},
		{"its kubelet has never reached the API", 5 * time.Minute, rollBackWithLoneKubelet},
		{"two masters join", 2 * bootLimit, func(ctx context.Context, w *world) error {
			return errors.Join(w.Cloud.SetDesired("master", 3), w.Await(ctx, "nodes", func(ctx context.Context) error { return w.NodesReady(ctx, 4) }))
		}},
		{"three masters roll back", 5 * time.Minute, rollBackPastMinion},
	})
}

// rollBackTo is a line that rolls back to the last backup with a reason.
func rollBackTo(reason string) string {
	return "rekindle etcd rollback --yes $(rekindle etcd list | grep '" + reason + "' | tail -1 | cut -c3- | cut -d' ' -f1)"
}

// await waits for a condition, and logs the time since start.
func (t *typist) await(what string, start time.Time, holds func(context.Context) error) {
	if t.err == nil {
		t.err = t.Await(t.ctx, what, holds)
		t.Logf("measured: %s after %s", what, time.Since(start).Round(time.Second))
	}
}

func rollBackPastMinion(ctx context.Context, w *world) error {
	t, nodes, old := &typist{world: w, ctx: ctx}, len(w.of("master"))+1, w.of("minion")[0].ID
	replaced := func(ctx context.Context) error {
		if out, err := w.Kubectl(ctx, "get", "node", old, "--ignore-not-found"); err != nil || out != "" {
			return errors.Join(err, errors.New("the terminated minion has a Node"))
		}
		return w.NodesReady(ctx, nodes)
	}
	t.shell("rekindle status --wait >/dev/null && rekindle etcd snapshot")
	w.Cloud.Terminate(old)
	t.await("another minion", time.Now(), replaced)
	t.runPod("newer")

	expected := w.mastersWarnings()
	t.shell(rollBackTo("manual"))
	start := time.Now()
	t.await("the API has the earlier state", start, func(ctx context.Context) error {
		out, err := w.Kubectl(ctx, "get", "pod/newer", "--ignore-not-found", "--request-timeout=3s")
		if err == nil && out != "" {
			return errors.New("the newer pod exists")
		}
		return err
	})
	t.await("each instance is a Ready Node", start, replaced)
	t.await("the newer pod has ended", start, func(ctx context.Context) error {
		_, err := w.of("minion")[0].Run(ctx, "sh", "-c", "! grep -qs HOSTNAME=newer /proc/[0-9]*/environ")
		return err
	})
	t.await("all agents are ready", start, w.settle)

	t.runPod("later")
	network, _, _ := strings.Cut(t.kubectl("get node -o jsonpath={.spec.podCIDR}", w.of("minion")[0].ID), "0/")
	if address := t.kubectl("-n default get pod/later -o jsonpath={.status.podIP}"); !strings.HasPrefix(address, network) {
		t.Errorf("a new pod has the address %s, want one in its Node's network %s0", address, network)
	}
	t.kubectl("-n default delete pod/later --now --ignore-not-found")
	for reason, text := range w.mastersWarnings() {
		if expected[reason] == "" && reason != reasons.EtcdDataSetAside {
			t.Errorf("the rollback leaves the warning %s: %s", reason, text)
		}
	}
	return t.err
}

// rollBackWithLoneKubelet rolls back while the master's kubelet ignores removed manifests, as that of a booting master does.
func rollBackWithLoneKubelet(ctx context.Context, w *world) error {
	const dropIn = "/run/systemd/system/kubelet.service.d"
	t := &typist{world: w, ctx: ctx}
	t.shell("rekindle etcd snapshot")
	t.kubectl("create namespace newer")

	// Nothing listens at this proxy's port.
	t.shell("mkdir -p " + dropIn + ` && printf '[Service]\nEnvironment=HTTPS_PROXY=http://127.0.0.1:9\n' >` + dropIn + "/lone.conf")
	t.shell("systemctl daemon-reload && systemctl restart kubelet && " +
		"until journalctl _PID=$(pgrep -x kubelet) | grep -q 'SyncLoop ADD'; do sleep 1; done")

	t.shell(rollBackTo("manual"))
	t.await("the API has the earlier state", time.Now(), func(ctx context.Context) error {
		out, err := w.Kubectl(ctx, "get", "namespace/newer", "--ignore-not-found", "--request-timeout=3s")
		if err == nil && out != "" {
			return errors.New("the newer namespace exists")
		}
		return err
	})
	t.shell("journalctl -u kubelet | grep 'Failed to delete pod'", "etcd-main.*sources aren't ready")

	t.shell("rm " + dropIn + "/lone.conf && systemctl daemon-reload && systemctl restart kubelet")
	t.await("all agents are ready", time.Now(), w.settle)
	return t.err
}

func (t *typist) runPod(name string) {
	t.kubectl("-n default run " + name + " --image " + t.Agnhost() + " -- pause")
	t.kubectl("-n default wait --for=condition=Ready pod/" + name)
}

func (w *world) mastersWarnings() map[reasons.Reason]string {
	all := map[reasons.Reason]string{}
	for _, m := range w.of("master") {
		now, err := m.Status()
		if err != nil {
			w.Fatal(err)
		}
		for _, warning := range now.Warnings {
			all[warning.Reason] = m.ID + ": " + warning.Message
		}
	}
	return all
}

// TestWayBack follows docs/guides/upgrade-kubernetes.md back from a minor upgrade.
func TestWayBack(t *testing.T) {
	o := options
	o.Config = "timeouts: {resync: 30s}\n"
	life(t, o, []step{
		{"two nodes are Ready", bootLimit, launch(1, 1)},
		{"both run the next versions", 10 * time.Minute, func(ctx context.Context, w *world) error {
			return errors.Join(w.settle(ctx), upgrade(ctx, w, o), w.settle(ctx))
		}},
		{"data and version go back", 10 * time.Minute, goBackFromUpgrade},
	})
}

func goBackFromUpgrade(ctx context.Context, w *world) error {
	t := &typist{world: w, ctx: ctx}
	t.kubectl("create namespace shop")
	for _, words := range [][]string{{"undo", "--force"}, {"status", "--wait"}} {
		out, err := w.Rollout(ctx, words[0], words[1])
		w.Logf("rollout %s\n%s", words, out)
		if err != nil {
			return err
		}
	}

	t.shell(rollBackTo("new-version, Kubernetes "+*from), "Kubernetes "+*from+" wrote that state")
	if _, err := w.Rollout(ctx, "undo", "1"); err != nil {
		return errors.Join(t.err, err)
	}
	t.await("all run the old Kubernetes", time.Now(), func(ctx context.Context) error {
		now, _, err := w.versions(ctx)
		isOld := strings.Contains(now, "kube-apiserver v"+*from) && !strings.Contains(now, options.Next.Kubernetes)
		served, _ := w.Kubectl(ctx, "get", "--raw", "/version") // the restored objects have the old version at once
		if !isOld || !strings.Contains(served, *from) {
			return errors.Join(err, errors.New(now))
		}
		return w.NodesReady(ctx, 2)
	})
	t.equal("what was written after the upgrade", t.kubectl("get namespace shop --ignore-not-found"), "")
	t.runPod("later")
	return t.err
}

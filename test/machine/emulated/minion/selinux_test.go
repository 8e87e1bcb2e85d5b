//go:build kubernetes

package minion

import (
	"errors"
	"fmt"
	"time"
)

// wrongLabels lists the entries whose labels differ from the policy's, among those that a bake or an apply writes. The kubelet
// writes its own file for logind, and containerd makes its own directory for libraries.
const wrongLabels = "restorecon -nvRi -e /etc/systemd/logind.conf.d -e /opt/containerd/lib " +
	"/etc/kubernetes /etc/containerd /etc/rekindle /etc/systemd /etc/sysctl.d /etc/cron.allow " +
	"/opt /usr/bin/rekindle /usr/local /var/lib/kubelet/config.yaml /var/lib/kubelet/pki /var/lib/rekindle"

// enforce turns SELinux to enforcing, and changes the node. The policy has a label for /etc/cron.allow that a new file in /etc lacks.
func (w *world) enforce() {
	if !*debian13 {
		w.Skip("DEBIAN=13 has SELinux")
	}
	w.expect(wrongLabels, `^$`)
	w.expect("ls -Z /opt/containerd/bin/containerd; matchpathcon /usr/bin/containerd", `(?s)^\w+:\w+:\w+_exec_t:.*_exec_t:`)
	w.expect("setenforce 1; getenforce", `^Enforcing`)
	defer w.expect("setenforce 0; journalctl -k -g 'avc:.*permissive=0' -o cat | cut -d' ' -f5- | sort -u | tail -n 30", "")

	const update = "roles: {minion: {kubelet: {extraArgs: {max-pods: '60'}}, files: [{path: /etc/cron.allow, content: root}]}}\n"
	w.check(w.cluster.Change(w.Context(), options, update))
	w.awaitMaxPods(1)
	w.expect("ls /etc/cron.allow; "+wrongLabels, `^/etc/cron.allow\n$`)

	w.check(w.cluster.Change(w.Context(), options, ""))
	w.awaitMaxPods(0)
	w.expect(wrongLabels, `^$`)
	w.run("enforced", "echo started")
	w.awaitOutput("started", "logs", "enforced")
}

// awaitMaxPods waits until so many kubelets run with the update's flag, and the roll-out is over.
func (w *world) awaitMaxPods(count int) {
	w.await("the publication", 8*time.Minute, func() error {
		got, err := w.ssh(w.Context(), "pgrep -fc '^[^ ]*kubelet .*--max-pods=60' || true")
		if err != nil || got != fmt.Sprintln(count) {
			return errors.Join(fmt.Errorf("got %q kubelets with the flag, want %d", got, count), err)
		}
		_, err = w.cluster.Rollout(w.Context(), "status")
		return err
	})
}

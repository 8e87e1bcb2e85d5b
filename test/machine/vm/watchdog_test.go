//go:build vm

package vm

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"rekindle/agent/health/watchdog"
	"rekindle/test/fake/cloud"
)

// hang is a unit that only a kernel parameter starts. It waits for the watchdog, stops the agent for longer than the watchdog's
// timeout, and then freezes systemd and all services, itself included.
const hang = `[Service]
StandardOutput=tty
TTYPath=/dev/console
ExecStart=/bin/sh -ec '\
  dog() { echo "$$1: $$(cd /sys/class/watchdog/watchdog0 && cat identity state timeout | xargs)"; }; \
  until grep -qsx active /sys/class/watchdog/watchdog0/state; do sleep 2; done; dog armed; \
  systemctl stop rekindle-api.socket rekindle.service; \
  systemctl daemon-reload; systemctl daemon-reexec; sleep 150; dog "without the agent"; \
  echo freezing; echo 1 >/sys/fs/cgroup/init.scope/cgroup.freeze; echo 1 >/sys/fs/cgroup/system.slice/cgroup.freeze'
`

// consent is such a unit too. It plays the agent of an earlier boot.
const consent = `[Unit]
DefaultDependencies=no
After=systemd-remount-fs.service
Before=rekindle-guard.service
[Service]
Type=oneshot
ExecStart=/bin/sh -ec 'mkdir -p /var/lib/rekindle; echo \'{"watchdog": true}\' >/var/lib/rekindle/guard-consent.json'
`

// earlyHang freezes the machine as the network comes up.
const earlyHang = `[Unit]
DefaultDependencies=no
After=network-pre.target
Before=rekindle.service
[Service]
Type=oneshot
ExecStart=/bin/sh -ec 'echo 1 >/sys/fs/cgroup/init.scope/cgroup.freeze; echo 1 >/sys/fs/cgroup/system.slice/cgroup.freeze'
`

func addHang(image, dir string) error {
	for name, unit := range map[string]string{"hang.service": hang, "consent.service": consent, "early-hang.service": earlyHang} {
		file := filepath.Join(dir, name)
		if err := os.WriteFile(file, []byte(unit), 0o644); err != nil {
			return err
		}
		if err := debug(image, "write "+file+" /etc/systemd/system/"+name); err != nil {
			return err
		}
	}
	return nil
}

// launchAlone launches a minion without a master, whose boot never ends, and leaves its VM off.
func launchAlone(ctx context.Context, t *testing.T) *node {
	t.Helper()
	b := &bench{vpc: openVPC(t)}
	store := strings.ToLower(t.Name()) // the tests share the S3 server's directory
	b.newStore(t, store)
	n, err := b.launch(ctx, b.newCloud(firstSeed), minionSlot, store, image(), cloud.InstanceSpec{Role: nodeRole,
		UserData: []byte("store: s3://" + store + "\n"), Tags: map[string]string{"rekindle:role": "minion", "rekindle:cluster": "demo"}})
	if err == nil {
		err = b.hurry(n)
	}
	if err != nil {
		t.Fatal(err)
	}
	return n
}

// TestGuard has a real kernel reset a boot that hangs before the agent starts. The next boot powers off.
func TestGuard(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), bootLimit)
	defer cancel()
	n := launchAlone(ctx, t)
	defer n.off()

	plain := n.options.Append
	for _, boot := range []struct{ parameters, ends string }{
		{" systemd.wants=consent.service systemd.wants=early-hang.service", "softdog: Initiating system reboot"},
		{"", "the only master powers off"},
	} {
		n.options.Append = plain + boot.parameters
		if err := n.start(""); err != nil {
			t.Fatal(err)
		}
		at, err := n.until(ctx, "^console: .*"+boot.ends)
		if err != nil {
			t.Fatal(err)
		}
		select {
		case <-n.machine.Ended():
		case <-ctx.Done():
			t.Fatalf("the machine still runs\n%s", n.last(20))
		}
		t.Logf("after %.0f s: %s", at.Seconds(), boot.ends)
		n.off()
	}
}

// TestWatchdog shows that an agent arms the watchdog although its boot never ends.
func TestWatchdog(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), bootLimit)
	defer cancel()
	n := launchAlone(ctx, t)
	defer n.off()
	n.options.Append += " systemd.wants=hang.service"
	if err := n.start(""); err != nil {
		t.Fatal(err)
	}

	var err error
	var frozen time.Duration
	for _, line := range []string{"armed: Software Watchdog active 120", "without the agent: Software Watchdog active 120", "freezing"} {
		if frozen, err = n.until(ctx, "^console: .*"+line); err != nil {
			t.Fatal(err)
		}
		t.Logf("after %.0f s: %s", frozen.Seconds(), line)
	}

	reset, err := n.until(ctx, "^console: .*softdog: Initiating system reboot")
	if err != nil {
		t.Fatal(err)
	}
	select {
	case <-n.machine.Ended(): // QEMU ends at a reset
	case <-ctx.Done():
		t.Fatalf("the machine was not reset\n%s", n.last(20))
	}
	const slack = 15 * time.Second
	if took := reset - frozen; took < watchdog.Timeout/2-slack || took > watchdog.Timeout+slack {
		t.Errorf("reset %s after the freeze, want between half of %s and all of it", took, watchdog.Timeout)
	}
	t.Logf("reset %.0f s after the freeze", (reset - frozen).Seconds())
}

// Package watchdog has the kernel reset a machine whose user space hangs. A reset keeps the disk, and so loses no write of etcd.
//
// systemd feeds the watchdog, so an agent that stops or restarts causes no reset. The agent only overrides systemd's RuntimeWatchdogSec
// until the next boot, and keeps no record of the override. A timeout other than Timeout is the operator's. Without the override, the
// operator's setting applies again.
package watchdog

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"time"

	"rekindle/agent/aws"
	"rekindle/agent/host"
	"rekindle/internal/sleep"
)

// Timeout is how long the watchdog waits for systemd. systemd feeds the watchdog at least twice in that time, so a machine that hangs is
// reset after one to two minutes. A shorter timeout would reset machines that only stall, for instance on a slow disk.
const Timeout = 2 * time.Minute

const (
	attemptLimit = time.Minute
	firstPause   = 5 * time.Second
	lastPause    = time.Hour // a kernel without softdog is reported this often

	softdogUnit    = "modprobe@softdog.service" // the agent's own sandbox may load no module
	hibernationKey = "meta-data/hibernation/configured"
)

// Systemd is the machine's service manager. host.Systemd has the contracts.
type Systemd interface {
	Do(ctx context.Context, verb, unit string) error
	RuntimeWatchdog(ctx context.Context) (time.Duration, error)
	OverrideRuntimeWatchdog(ctx context.Context, timeout time.Duration) error
}

// Metadata reads the instance metadata service. A missing key returns aws.ErrNotFound.
type Metadata interface {
	Get(ctx context.Context, key string) ([]byte, error)
}

// Watchdog arms and disarms a machine's watchdog.
type Watchdog struct {
	Host     *host.Host
	Systemd  Systemd
	Metadata Metadata
	Logger   *slog.Logger
}

// Run arms the watchdog if wanted is set, and otherwise disarms it. Run logs failures and retries until it succeeds or ctx ends. The
// watchdog stays as it is when ctx ends.
func (w *Watchdog) Run(ctx context.Context, wanted bool) {
	change, failure := w.disarm, "cannot disarm the kernel's watchdog"
	if wanted {
		change, failure = w.arm, "cannot arm the kernel's watchdog, so the machine is not reset if it hangs"
	}

	retry := sleep.Retry{First: firstPause, Last: lastPause, Notify: func(_ int, err error) { w.Logger.Warn(failure, "error", err) }}
	_ = retry.Do(ctx, func(ctx context.Context) error { // it fails only when ctx ends
		ctx, cancel := context.WithTimeout(ctx, attemptLimit)
		defer cancel()
		return change(ctx)
	})
}

// Rearm arms a watchdog that the agent had armed in the last boot. It asks no metadata service, so it works before the network does.
func (w *Watchdog) Rearm(ctx context.Context) error {
	return w.armUnless(ctx, func(context.Context) (bool, error) { return false, nil })
}

func (w *Watchdog) arm(ctx context.Context) error { return w.armUnless(ctx, w.hibernates) }

func (w *Watchdog) armUnless(ctx context.Context, mayHibernate func(context.Context) (bool, error)) error {
	current, err := w.Systemd.RuntimeWatchdog(ctx)
	if err != nil {
		return err
	}
	if current != 0 && current != Timeout {
		w.Logger.Info("the kernel's watchdog is left alone: RuntimeWatchdogSec is set")
		return nil
	}

	container, err := containerManager(w.Host)
	if err != nil {
		return err
	}
	if container != "" {
		return w.armContainer(ctx, container)
	}

	hibernates, err := mayHibernate(ctx)
	if err != nil {
		return err
	}
	if hibernates {
		w.Logger.Info("the kernel's watchdog stays off: it would reset the instance while it hibernates")
		return nil
	}

	if err := w.ensureDevice(ctx); err != nil {
		return err
	}
	if err := w.Systemd.OverrideRuntimeWatchdog(ctx, Timeout); err != nil {
		return err
	}
	w.Logger.Info("the kernel's watchdog is armed", "timeout", Timeout)
	return nil
}

// armContainer sets the timeout for the container's manager to read. A watchdog device would belong to the host, and systemd also opens a
// device that appears later. Only systemd-nspawn is known to give its containers a /dev in which no such device appears.
func (w *Watchdog) armContainer(ctx context.Context, manager string) error {
	if manager != "systemd-nspawn" || HasDevice(w.Host) {
		w.Logger.Info("the kernel's watchdog is left alone: it belongs to the container's host")
		return nil
	}
	return w.Systemd.OverrideRuntimeWatchdog(ctx, Timeout)
}

// hibernates reports whether the instance was launched with hibernation. The kernel takes minutes to write the memory to the disk. Its
// timers run meanwhile, but systemd is frozen.
func (w *Watchdog) hibernates(ctx context.Context) (bool, error) {
	configured, err := w.Metadata.Get(ctx, hibernationKey)
	if errors.Is(err, aws.ErrNotFound) {
		return false, nil
	}
	return strings.TrimSpace(string(configured)) == "true", err
}

// ensureDevice loads softdog, unless the machine has a watchdog of its own.
func (w *Watchdog) ensureDevice(ctx context.Context) error {
	if HasDevice(w.Host) {
		return nil
	}
	if err := w.Systemd.Do(ctx, "start", softdogUnit); err != nil {
		return fmt.Errorf("%s: %w", softdogUnit, err)
	}
	if !HasDevice(w.Host) { // the unit ignores modprobe's failure
		return errors.New("no watchdog device (run `modprobe --use-blacklist --verbose softdog`; the module must exist, and not be blacklisted)")
	}
	return nil
}

func (w *Watchdog) disarm(ctx context.Context) error {
	current, err := w.Systemd.RuntimeWatchdog(ctx)
	if err != nil || current != Timeout {
		return err
	}
	if err := w.Systemd.OverrideRuntimeWatchdog(ctx, 0); err != nil {
		return err
	}
	w.Logger.Info("the kernel's watchdog is back at systemd's own setting")
	return nil
}

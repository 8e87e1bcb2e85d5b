package region

import (
	"context"
	"fmt"
	"math"
	"time"

	"rekindle/test/fake/cloud"
	lab "rekindle/test/lab/region"
	"rekindle/test/machine/nspawn"
)

// Hang says how a machine hangs.
type Hang = lab.Hang

// Hang makes a machine with containers hang until it is reset, stopped or terminated. Containers have no watchdog device, so the region
// plays it: if the machine's systemd has a RuntimeWatchdogUSec, the machine is reset after that time.
func (r *Region) Hang(id string, how Hang) error {
	m, err := r.machine(id)
	if err != nil {
		return err
	}
	watchdog, err := m.Watchdog(m.ctx)
	if err != nil {
		return err
	}

	r.mu.Lock()
	defer r.mu.Unlock()
	if err := m.Freeze(true); err != nil {
		return err
	}
	m.hang.Store(&how)
	r.Cloud.Impair(id, how.Impairment())
	if watchdog > 0 {
		time.AfterFunc(watchdog, func() { r.resetIf(m, func() bool { return m.hang.Load() == &how }) })
	}
	return nil
}

// Watchdog returns the time after which the machine's kernel would reset it, or zero if nothing has armed the watchdog.
func (m *Machine) Watchdog(ctx context.Context) (time.Duration, error) {
	if err := m.Up(); err != nil {
		return 0, err
	}
	said, err := m.Run(ctx, "busctl", "get-property",
		"org.freedesktop.systemd1", "/org/freedesktop/systemd1", "org.freedesktop.systemd1.Manager", "RuntimeWatchdogUSec")
	if err != nil {
		return 0, err
	}

	var microseconds uint64
	if _, err := fmt.Sscanf(said, "t %d", &microseconds); err != nil {
		return 0, fmt.Errorf("RuntimeWatchdogUSec is %q: %w", said, err)
	}
	if microseconds == math.MaxUint64 { // the device's own timeout, and there is no device
		return 0, nil
	}
	return time.Duration(microseconds) * time.Microsecond, nil
}

// Hung reports whether the machine hangs. Commands that talk to its processes get no answer then.
func (m *Machine) Hung() bool { return m.hang.Load() != nil }

// Reset cuts a machine's power and boots it from its disk, in the background. EC2 says `running` throughout. A hang that no reset cures
// goes on.
func (r *Region) Reset(id string) error {
	m, err := r.machine(id)
	if err == nil {
		r.resetIf(m, func() bool { return true })
	}
	return err
}

// resetIf resets a machine that has not ended, if due holds under the region's lock.
func (r *Region) resetIf(m *Machine, due func() bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	hang := m.hang.Load()
	incurable := hang != nil && !hang.ResetCures
	if m.ctx.Err() != nil || incurable || !due() {
		return
	}

	m.next(func() { _ = m.Kill(m.ctx) }) // a failure shows up in the boot
	r.start(m)
}

// start boots a machine that is off or about to be. That ends its hang, but a bad host stays bad. The caller holds mu.
func (r *Region) start(m *Machine) {
	if hang := m.hang.Swap(nil); hang != nil {
		r.Cloud.Impair(m.ID, cloud.Impairment{BadHost: hang.BadHost})
	}

	now := m.boot()
	m.next(func() {
		if now.err != nil {
			return
		}
		ended := m.Ended()
		go func() {
			end, current := ended(m.ctx), func() bool { return m.run.Load() == now }
			if end == nspawn.Rebooted {
				r.resetIf(m, current)
			}
			if end == nspawn.PoweredOff && current() && m.Instance.State() == "running" {
				_ = r.Cloud.Stop(m.ID) // it fails if the instance has ended meanwhile
			}
		}()
	})
}

func (r *Region) machine(id string) (*Machine, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if m := r.machines[id]; m != nil {
		return m, nil
	}
	return nil, fmt.Errorf("%s has no machine", id)
}

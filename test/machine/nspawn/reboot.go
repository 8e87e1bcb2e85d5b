package nspawn

import (
	"context"
	"os"
	"time"
)

// exitReboot is the exit status of systemd-nspawn with --keep-unit when its machine reboots. It leaves the next boot to its caller.
const exitReboot = 133

// End is how a boot has ended.
type End int

// The ends of a boot.
const (
	Killed End = iota // or it has not ended
	Rebooted
	PoweredOff
)

// Ended returns a function that waits for the end of the current boot. That function is safe for concurrent use.
// To complete a reboot, call Kill and Boot.
func (m *Machine) Ended() func(context.Context) End {
	spawned, ended, root := m.spawned, m.ended, m.Path("")
	return func(ctx context.Context) End {
		for {
			select {
			case <-ctx.Done():
				return Killed
			case <-ended:
				return map[int]End{0: PoweredOff, exitReboot: Rebooted}[spawned.ProcessState.ExitCode()]
			case <-time.After(time.Second):
			}
			if _, err := os.Readlink(root); err != nil { // PID 1 is exiting
				m.thawContainers()
				reap()
			}
		}
	}
}

package guard

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"time"

	"rekindle/agent/host"
	"rekindle/internal/sleep"
)

const (
	// bootLimit is how long a boot may take to start the agent or etcd. It outlasts systemd's waits for the network and for a device.
	bootLimit = 10 * time.Minute
	// livesAfter is how long a machine has to keep running after that start. The writes of this time are at risk if the machine hangs
	// again.
	livesAfter = time.Minute

	pollEvery = time.Second
	// The network waits for the calls to systemd, so all attempts fit into the unit's TimeoutStartSec.
	callAttempts = 4
	callLimit    = 8 * time.Second
)

// Guard watches one boot. All fields are required.
type Guard struct {
	Host       *host.Host
	Logger     *slog.Logger
	Console    io.Writer // the journal may not get a line out before the power is off
	StatusPath string    // the file exists once an agent has started in this boot

	Arm      func(context.Context) error // arms the kernel's watchdog
	Ready    func() error                // lets the boot go on
	PowerOff func(context.Context) error
}

// Run returns once the machine has proved that it lives, or has been told to power off.
func (g *Guard) Run(ctx context.Context) error {
	if exists(g.Host, g.StatusPath) { // a restart of the agent has started the unit again
		return g.Ready()
	}

	name := consentPath
	if !exists(g.Host, name) {
		name = trialPath
	}
	c, written, err := take(ctx, g.Host, name)
	if err == nil && name == trialPath {
		return g.end(ctx, "its last boot hung too")
	}
	if err == nil {
		c.Covers = time.Now().Add(bootLimit + livesAfter)
		err = c.write(ctx, g.Host, trialPath)
	}
	if err != nil {
		g.Logger.Warn("this boot is not guarded: if it hangs, save /var/lib/etcd before you terminate the instance", "error", err)
		return errors.Join(remove(ctx, g.Host, trialPath), g.Ready())
	}

	if c.Watchdog {
		if err := retry(ctx, g.Arm); err != nil {
			g.Logger.Warn("cannot arm the kernel's watchdog before the agent does", "error", err)
		}
	}

	err = g.Ready()
	if err == nil && g.isDead(ctx, c, written) {
		return g.end(ctx, fmt.Sprintf("neither the agent nor etcd has started in %s", bootLimit))
	}
	return errors.Join(err, remove(ctx, g.Host, trialPath))
}

// retry repeats a call to systemd, which is busy with the boot.
func retry(ctx context.Context, call func(context.Context) error) error {
	return sleep.Retry{First: pollEvery, Last: pollEvery, Attempts: callAttempts}.Do(ctx, func(ctx context.Context) error {
		ctx, cancel := context.WithTimeout(ctx, callLimit)
		defer cancel()
		return call(ctx)
	})
}

// isDead waits for the end of the trial, and reports whether the boot has shown no sign of life.
func (g *Guard) isDead(ctx context.Context, c consent, written time.Time) bool {
	deadline, started := time.Now().Add(bootLimit), false
	for time.Now().Before(deadline) {
		if sleep.For(ctx, pollEvery) != nil || exists(g.Host, consentPath) {
			return false
		}

		now, err := c.lastWrite(g.Host)
		showsLife := err != nil || !now.Equal(written) || exists(g.Host, g.StatusPath)
		if showsLife && !started {
			deadline, started = time.Now().Add(livesAfter), true
		}
	}
	return !started
}

// end powers the machine off. It ends the trial first, so that an operator can start the instance again.
func (g *Guard) end(ctx context.Context, why string) error {
	line := "the only master powers off, so that its group replaces it: " + why
	g.Logger.Error(line)
	fmt.Fprintln(g.Console, "rekindle:", line)
	return errors.Join(remove(ctx, g.Host, trialPath), retry(ctx, g.PowerOff))
}

//go:build fleet

package fleet

import (
	"context"
	"fmt"
	"os"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"
)

// agentsKilled kills every agent every ten seconds for two minutes, and checks that their units keep running. It calls between when moment
// fires.
func agentsKilled(ctx context.Context, f *fleet, moment <-chan time.Time, between func()) (string, error) {
	all, before, err := f.running(ctx)
	if err != nil {
		return "", err
	}
	const times = 12
	tick := time.NewTicker(10 * time.Second)
	defer tick.Stop()
	for done := 0; done < times; {
		select {
		case <-moment:
			between()
		case <-tick.C:
			if err := onEach(ctx, all, killAgent); err != nil {
				return "", err
			}
			done++
		case <-ctx.Done():
			return "", ctx.Err()
		}
	}
	return fmt.Sprintf(", %d agents killed %d times, their units ran on", len(all), times), f.runOn(ctx, before)
}

// killAgent kills the machine's agent. It also succeeds if the agent is between restarts.
func killAgent(ctx context.Context, m *machine) error {
	_, err := m.Run(ctx, "systemctl", "kill", "--kill-whom=main", "--signal=KILL", "rekindle.service")
	if err != nil && strings.Contains(err.Error(), "No main process to kill") {
		return nil
	}
	return err
}

// upgrade installs a newer agent package on all machines, under write load.
func upgrade(ctx context.Context, f *fleet) (string, error) {
	all, before, err := f.running(ctx)
	if err != nil {
		return "", err
	}
	path, err := options.NewerDeb()
	if err != nil {
		return "", err
	}
	deb, err := os.ReadFile(path)
	if err != nil {
		return "", err
	}
	start := time.Now()
	err = f.inTurn(ctx, func(ctx context.Context, some []*machine) error {
		if err := onEach(ctx, some, func(ctx context.Context, m *machine) error {
			if err := m.Place("/root/rekindle.deb", deb, 0o644); err != nil {
				return err
			}
			_, err := m.Run(ctx, "sh", "-c", "dpkg --install /root/rekindle.deb && rm /root/rekindle.deb")
			return err
		}); err != nil {
			return err
		}
		return f.awaited(ctx, func(context.Context) error {
			for _, m := range some {
				if s, err := m.Status(); err != nil || s.Agent.Version != newVersion {
					return named(m, fmt.Errorf("its agent is not %s: %w", newVersion, err))
				}
				if err := f.says(m); err != nil {
					return named(m, err)
				}
			}
			return nil
		})
	})
	if err != nil {
		return "", err
	}
	return fmt.Sprintf(", %d agents are %s after %.0f s, their units ran on", len(all), newVersion, time.Since(start).Seconds()), f.runOn(ctx, before)
}

// running returns all machines and, for each, the PIDs of containerd, the kubelet and etcd.
func (f *fleet) running(ctx context.Context) ([]*machine, map[*machine]string, error) {
	all := f.all()
	pids := make([]string, len(all))
	work, ctx := errgroup.WithContext(ctx)
	for i, m := range all {
		work.Go(func() (err error) {
			pids[i], err = m.Run(ctx, "sh", "-c", "systemctl show --property=Id,MainPID,ActiveEnterTimestampMonotonic containerd kubelet; pgrep -x etcd || true")
			return err
		})
	}
	err := work.Wait()
	by := map[*machine]string{}
	for i, m := range all {
		by[m] = pids[i]
	}
	return all, by, err
}

// runOn checks that none of the processes in before has restarted.
func (f *fleet) runOn(ctx context.Context, before map[*machine]string) error {
	_, now, err := f.running(ctx)
	if err != nil {
		return err
	}
	for m, was := range before {
		if now[m] != was {
			return named(m, fmt.Errorf("its units were\n%s\nand are\n%s", was, now[m]))
		}
	}
	return nil
}

// onEach calls do for each machine concurrently.
func onEach(ctx context.Context, machines []*machine, do func(context.Context, *machine) error) error {
	work, ctx := errgroup.WithContext(ctx)
	for _, m := range machines {
		work.Go(func() error { return named(m, do(ctx, m)) })
	}
	return work.Wait()
}

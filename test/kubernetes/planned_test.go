//go:build kubernetes

package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"testing"
	"time"

	"rekindle/agent/status"
)

var plannedWork = flag.Bool("planned", false, "do each kind of planned work on three masters, beside the witnesses")

// TestPlannedWork checks promise 10: with three masters, no client notices planned work.
func TestPlannedWork(t *testing.T) {
	if !*plannedWork {
		t.Skip("by hand: make test-planned")
	}
	o := options
	o.Hooks = hooks
	o.Config = "timeouts: {resync: 15s}\nlifecycle: {launchHook: up, terminationHook: down}\n"
	life(t, o, []step{
		{"all nodes are Ready", 2 * bootLimit, func(ctx context.Context, w *world) error {
			return errors.Join(launch(3, 1)(ctx, w), w.DeploySteady(ctx), w.settle(ctx))
		}},
		{"a flag of etcd changes", 10 * time.Minute, unnoticed(func(ctx context.Context, w *world) error {
			return errors.Join(w.Change(ctx, o, "etcd: {extraArgs: {snapshot-count: '20000'}}\n"), w.settle(ctx))
		})},
		{"the leader reboots", 5 * time.Minute, unnoticed(rebootLeader)},
		{"the masters are refreshed", 10 * time.Minute, unnoticed(func(ctx context.Context, w *world) error {
			return w.replace(ctx, "master")
		})},
		{"three masters become one", 5 * time.Minute, unnoticed(func(ctx context.Context, w *world) error {
			return errors.Join(w.Cloud.SetDesired("master", 1), w.Await(ctx, "nodes", func(ctx context.Context) error { return w.NodesReady(ctx, 2) }))
		})},
	})
}

// settle waits for the end of the roll-out, and for every agent to be ready.
func (w *world) settle(ctx context.Context) error {
	if _, err := w.Rollout(ctx, "status", "--wait"); err != nil {
		return err
	}
	return w.Await(ctx, "ready agents", func(context.Context) error {
		for _, m := range w.Machines() {
			s, err := m.Status()
			if err != nil {
				return err
			}
			if s.State != status.StateReady {
				return fmt.Errorf("%s is %s", m.ID, s.State)
			}
		}
		return nil
	})
}

func rebootLeader(ctx context.Context, w *world) error {
	leader, err := w.awaitLeader(ctx)
	if err != nil {
		return err
	}
	w.Reboot(leader)
	return w.settle(ctx)
}

//go:build kubernetes

package main

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"rekindle/agent/status"
	"rekindle/agent/status/reasons"
	"rekindle/test/fake/cloud"
	"rekindle/test/fake/vpc"
	"rekindle/test/machine/region"
)

// TestSick breaks the disks of masters. Their agents detect it and request replacement, and the Auto Scaling group replaces them one at a
// time.
func TestSick(t *testing.T) {
	o := options
	o.Config = "timeouts: {resync: 15s}\nhealth: {mode: replace, replaceAfter: 1m}\n"
	life(t, o, []step{
		{"five nodes are Ready", bootLimit, launch(3, 2)},
		{"a Deployment of six serves", time.Minute, deploy},
		{"S3 is silent for ten minutes", 15 * time.Minute, withoutStore},
		{"etcd's disk fails on the master that leads", 10 * time.Minute, sickMaster},
		{"the disks of two masters fail at once", 15 * time.Minute, sickMasters},
	})
}

// ruin makes a directory read-only, as the kernel does after file system errors. Open files are unaffected.
func ruin(ctx context.Context, m *region.Machine, dir string) error {
	_, err := m.Run(ctx, "mount", "-t", "overlay", "overlay", "-o", "lowerdir="+dir+":/mnt", dir)
	return err
}

// withoutStore makes S3 unreachable for ten times health.replaceAfter. No node may request replacement.
func withoutStore(ctx context.Context, w *world) error {
	all, everybody, bucket := w.Machines(), []netip.Addr{{}}, []netip.Addr{region.S3Address}
	return w.whileWriting(ctx, func(ctx context.Context) error {
		w.Net.Between(everybody, bucket, vpc.Link{Cut: true})
		defer w.Net.Between(everybody, bucket, vpc.Link{})
		for minute := range 10 {
			select {
			case <-time.After(time.Minute):
			case <-ctx.Done():
				return ctx.Err()
			}
			for _, m := range all {
				if says := wishes(m); says != "" || w.gone(m) == nil {
					return fmt.Errorf("after %d minutes without S3 %s asks for its successor, or is gone: %s", minute+1, m.ID, says)
				}
			}
		}
		if err := w.NodesReady(ctx, len(all)); err != nil {
			return err
		}
		for _, m := range []*region.Machine{w.of("master")[0], w.of("minion")[0]} {
			w.tell(ctx, m, "status")
		}
		w.Net.Between(everybody, bucket, vpc.Link{})
		start := time.Now()
		defer func() { w.Logf("measured: all are ready %s after S3 is back", time.Since(start).Round(time.Second)) }()
		return w.Await(ctx, "agents that are ready", func(context.Context) error { return agentsReady(all) })
	})
}

// agentsReady returns an error unless every agent reports READY.
func agentsReady(all []*region.Machine) error {
	for _, m := range all {
		s, err := m.Status()
		if err == nil && s.State != status.StateReady {
			err = errors.New(string(s.State))
		}
		if err != nil {
			return fmt.Errorf("%s is not ready: %w", m.ID, err)
		}
	}
	return nil
}

// sickMaster makes the leader's etcd directory read-only and kills etcd, which then cannot restart.
func sickMaster(ctx context.Context, w *world) error {
	leader, err := w.awaitLeader(ctx)
	if err != nil {
		return err
	}
	m := w.of("master", leader)[0]
	return w.whileWriting(ctx, func(ctx context.Context) error {
		if err := ruin(ctx, m, "/var/lib/etcd/main"); err != nil {
			return err
		}
		if _, err := m.Run(ctx, "pkill", "-KILL", "-x", "etcd"); err != nil {
			return err
		}
		start := time.Now()
		if err := w.Await(ctx, "the end of "+m.ID, func(context.Context) error { return w.gone(m) }); err != nil {
			return err
		}
		w.Logf("measured: it is terminated after %s", time.Since(start).Round(time.Second))
		return w.Await(ctx, "its successor", func(ctx context.Context) error { return w.succeeded(ctx, 5, m.ID) })
	})
}

// sickMasters breaks the agent's disk on two masters. The second must not be replaced until the first one's replacement is serving.
func sickMasters(ctx context.Context, w *world) error {
	both := w.of("master")[:2]
	usual := w.Cloud.Delays()
	w.Cloud.SetDelays(cloud.Delays{Launch: time.Hour}) // or the replacement arrives before the masters' next decision
	defer w.Cloud.SetDelays(usual)
	return w.whileWriting(ctx, func(ctx context.Context) error {
		for _, m := range both {
			if err := ruin(ctx, m, "/var/lib/rekindle"); err != nil {
				return err
			}
		}
		start := time.Now()
		if err := w.Await(ctx, "the end of the first", func(ctx context.Context) error {
			if first := w.gone(both[0]); first != nil {
				slices.Reverse(both)
				return errors.Join(first, w.gone(both[0]))
			}
			return nil
		}); err != nil {
			return err
		}
		first, second := both[0], both[1]
		w.Logf("measured: %s is terminated after %s", first.ID, time.Since(start).Round(time.Second))
		if err := w.Await(ctx, "why the second one waits", func(ctx context.Context) error {
			if says := wishes(second); !strings.Contains(says, "not now: ") {
				return fmt.Errorf("%s says %q", second.ID, says)
			}
			return nil
		}); err != nil {
			return err
		}
		w.tell(ctx, second, "status")
		w.Cloud.SetDelays(usual)
		if err := w.Await(ctx, "the end of the second", func(context.Context) error { return w.gone(second) }); err != nil {
			return err
		}
		w.Logf("measured: %s is terminated after %s", second.ID, time.Since(start).Round(time.Second))
		for _, m := range w.of("master")[:2] { // the third one, and the successor of the first
			if ready, err := w.Kubectl(ctx, "get", "node", m.ID, "-o", `jsonpath={.status.conditions[?(@.type=="Ready")].status}`); err != nil || ready != "True" {
				return fmt.Errorf("%s was replaced while %s was not Ready: %q, %w", second.ID, m.ID, ready, err)
			}
		}
		return w.Await(ctx, "both successors", func(ctx context.Context) error { return w.succeeded(ctx, 5, first.ID, second.ID) })
	})
}

// of returns a group's machines, oldest first, filtered by ids if any are given.
func (w *world) of(group string, ids ...string) []*region.Machine {
	return slices.DeleteFunc(w.Machines(), func(m *region.Machine) bool {
		return m.Group != group || len(ids) > 0 && !slices.Contains(ids, m.ID)
	})
}

// gone returns an error while the machine exists.
func (w *world) gone(m *region.Machine) error {
	if len(w.of(m.Group, m.ID)) == 0 {
		return nil
	}
	return fmt.Errorf("%s is there, and says %q", m.ID, wishes(m))
}

// wishes returns a node's warning about its replacement request, or "" if it has none.
func wishes(m *region.Machine) string {
	s, err := m.Status()
	if err != nil {
		return ""
	}
	for _, warning := range s.Warnings {
		if warning.Reason == reasons.ReplacementAsked {
			return warning.Message
		}
	}
	return ""
}

// tell logs the output of a rekindle command. It ignores the exit code, which reflects the node's state.
func (w *world) tell(ctx context.Context, m *region.Machine, verb string) {
	out, _ := m.Run(ctx, "rekindle", verb)
	w.Logf("%s %s: rekindle %s\n%s", m.Group, m.ID, verb, out)
}

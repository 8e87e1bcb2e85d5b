//go:build kubernetes

package main

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"rekindle/internal/released"
	"rekindle/test/machine/kubernetes/cluster"
)

func ofLastRelease(o *cluster.Options) {
	plain(o)
	o.Released = released.Last
}

// TestFromRelease follows docs/guides/upgrade-agent.md under load. The last release has made the cluster's store, image and history.
func TestFromRelease(t *testing.T) {
	o := options
	o.Config = "timeouts: {resync: 1m}\n"
	life(t, o, []step{
		{"five nodes of the release are Ready", 2 * bootLimit, launch(3, 2)},
		{"they serve, and record a deletion", 5 * time.Minute, func(ctx context.Context, w *world) error {
			return errors.Join(deploy(ctx, w), w.DeploySteady(ctx), deleteReceipt(ctx, w), w.settle(ctx), w.countReleased(ctx, 5))
		}},
		{"the new program finds the cluster healthy", 2 * time.Minute, func(ctx context.Context, w *world) error {
			w.LeaveRelease(o)
			return saysHealthy(ctx, w)
		}},
		{"the masters are replaced", 12 * time.Minute, unnoticed(refreshes("master", 2))},
		{"a publication reaches both releases", 10 * time.Minute, unnoticed(func(ctx context.Context, w *world) error {
			return publishToBoth(ctx, w, o)
		})},
		{"the minions are replaced", 10 * time.Minute, unnoticed(refreshes("minion", 0))},
		{"all masters are lost", 6 * time.Minute, replaces("master", 3)},
		{"what was deleted under the release returns", 3 * time.Minute, undeleteReceipt},
		{"the cluster is healthy", 4 * time.Minute, saysHealthy},
	})
}

// refreshes returns a step that replaces a group's instances, after which that many nodes have the release.
func refreshes(group string, left int) func(context.Context, *world) error {
	return func(ctx context.Context, w *world) error {
		if err := w.replace(ctx, group); err != nil {
			return err
		}
		return w.countReleased(ctx, left)
	}
}

// countReleased checks how many nodes run the last release.
func (w *world) countReleased(ctx context.Context, want int) error {
	got := 0
	for _, m := range w.Machines() {
		version, err := m.Run(ctx, "rekindle", "version")
		if err != nil {
			return err
		}
		got += min(1, strings.Count(version, released.Last))
	}

	if got != want {
		return fmt.Errorf("got %d nodes of %s, want %d", got, released.Last, want)
	}
	return nil
}

func publishToBoth(ctx context.Context, w *world, o cluster.Options) error {
	if err := errors.Join(w.Change(ctx, o, "kubelet: {config: {maxPods: 57}}\n"), w.settle(ctx)); err != nil {
		return err
	}
	return w.Await(ctx, "the setting", func(ctx context.Context) error {
		got, err := w.Kubectl(ctx, "get", "nodes", "-o", "jsonpath={.items[*].status.capacity.pods}")
		if err == nil && got != "57 57 57 57 57" {
			err = fmt.Errorf("the nodes have room for %s pods, want 57 each", got)
		}
		return err
	})
}

func saysHealthy(ctx context.Context, w *world) error {
	var said string
	err := w.Await(ctx, "a healthy cluster", func(ctx context.Context) (err error) {
		said, err = w.Command(ctx, "status", w.Store())
		return err
	})
	w.Log("\n" + said)
	return err
}

func deleteReceipt(ctx context.Context, w *world) error {
	t := &typist{world: w, ctx: ctx}
	t.kubectl("create namespace shop")
	t.kubectl("create secret generic receipt --from-literal=sum=42")
	t.kubectl("delete secret receipt")
	t.stored("deleted  secrets/receipt")
	return t.err
}

func undeleteReceipt(ctx context.Context, w *world) error {
	t := &typist{world: w, ctx: ctx}
	t.shell("rekindle undelete secret/receipt -n shop --yes", "create +secrets/receipt")
	t.equal("the Secret", t.kubectl("get secret receipt -o jsonpath={.data.sum}"), "NDI=")
	return t.err
}

//go:build kubernetes

package main

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"rekindle/test/machine/region"
)

// TestOnlyMasterGoesBack publishes a file that the agent's unit may not write, with a flag for the API server. The only master must
// refuse that without stepping aside, and take the correction. Then it gets a flag with which its API server crashes.
func TestOnlyMasterGoesBack(t *testing.T) {
	o := options
	o.Force = true
	flagged := o
	flagged.Kubernetes += ", apiServer: {extraArgs: {audit-log-maxage: '41'}}"

	life(t, o, []step{
		{"three nodes are Ready", bootLimit, launch(1, 2)},
		{"the publication is refused with its cause", 4 * time.Minute, func(ctx context.Context, w *world) error {
			_, err := w.Rollout(ctx, "status", "--wait")
			if err := errors.Join(err, w.Change(ctx, flagged, "files: [{path: /usr/share/shop/notice, content: hello}]\n")); err != nil {
				return err
			}

			said, err := w.Rollout(ctx, "status", "--wait")
			w.Log("\n" + said)
			if err == nil || !strings.Contains(said, "/usr/share/shop: mkdir: read-only file system") {
				return errors.New("want a failure that names the path")
			}
			return w.steppedAside(ctx, 0)
		}},
		{"the correction arrives", 6 * time.Minute, func(ctx context.Context, w *world) error {
			if err := w.Change(ctx, flagged, ""); err != nil {
				return err
			}
			_, err := w.Rollout(ctx, "status", "--wait")
			return errors.Join(err, w.steppedAside(ctx, 1))
		}},
		{"a Deployment of six serves", 2 * time.Minute, deploy},
		{"the cluster is HEALTHY", 2 * time.Minute, func(ctx context.Context, w *world) error {
			return w.Await(ctx, "HEALTHY", func(ctx context.Context) error {
				said, err := w.Command(ctx, "status", region.Store)
				if err == nil {
					w.Log("\n" + said)
				}
				return err
			})
		}},
		{"the guide to logs finds a wrong flag", 10 * time.Minute, readCrashLog},
	})
}

// steppedAside returns an error unless the masters have stepped aside so many times.
func (w *world) steppedAside(ctx context.Context, want int) error {
	got := 0
	for _, m := range w.Machines() {
		journal, err := m.Run(ctx, "journalctl", "-u", "rekindle", "-o", "cat")
		if err != nil {
			return err
		}
		got += strings.Count(journal, "stepping aside")
	}

	w.Logf("measured: masters have stepped aside %d times", got)
	if got != want {
		return fmt.Errorf("want %d", want)
	}
	return nil
}

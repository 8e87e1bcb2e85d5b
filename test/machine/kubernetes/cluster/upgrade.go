package cluster

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"rekindle/test/machine/region"
)

// next returns the options for the upgrade's target versions.
func (o Options) next() Options {
	o.Dir, o.Versions, o.Next, o.CloudController = filepath.Join(o.Dir, "next"), o.Next, o.Versions, false
	o.Suite = false
	return o
}

// Upgrade publishes the next versions alongside the current ones, as an operator would: more assets and a new cluster.yaml.
func (c *Cluster) Upgrade(ctx context.Context, o Options) error {
	if err := o.AddNext(); err != nil {
		return err
	}
	return c.Publish(ctx)
}

// AddNext is Upgrade without the publication.
func (o Options) AddNext() error {
	from := o.next().assets()
	if err := o.next().writeConfig(); err != nil {
		return err
	}
	return filepath.WalkDir(from, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		name := strings.TrimPrefix(path, from)
		if base, ok := strings.CutSuffix(name, ".tar"); ok { // do not overwrite the old versions' image archives
			name = base + "-" + o.Next.Kubernetes + ".tar"
		}
		to := filepath.Join(o.assets(), name)
		if err := os.MkdirAll(filepath.Dir(to), 0o755); err != nil {
			return err
		}
		return copyFile(path, to)
	})
}

// Change adds lines to the store's cluster.yaml.
func (c *Cluster) Change(ctx context.Context, o Options, lines string, flags ...string) error {
	o.Config += lines
	return errors.Join(o.writeConfig(), c.Publish(ctx, flags...))
}

// WrongAPIFlag is an addition to Options.Kubernetes with which the API server does not start.
const WrongAPIFlag = ", apiServer: {extraArgs: {max-requests-inflight: many}}"

// Rollout runs a verb of `rekindle rollout` on the cluster's store.
func (c *Cluster) Rollout(ctx context.Context, verb string, flags ...string) (string, error) {
	return c.Command(ctx, append([]string{"rollout", verb, region.Store}, flags...)...)
}

// HoldBadPublication publishes WrongAPIFlag with a window that is closed, and returns once a master holds it back.
func (c *Cluster) HoldBadPublication(ctx context.Context, o Options, lines string) error {
	if _, err := c.Rollout(ctx, "status", "--wait"); err != nil {
		return err
	}

	o.Kubernetes += WrongAPIFlag
	c.Region.Force = true // `publish` finds the mistake, which stays in the directory
	day := strings.ToLower(time.Now().UTC().AddDate(0, 0, 3).Format("Mon"))
	if err := c.Change(ctx, o, lines+fmt.Sprintf("rollout: {window: '%s:02:00-%[1]s:05:00'}\n", day)); err != nil {
		return err
	}
	return c.Await(ctx, "the master to hold it back", func(ctx context.Context) error {
		if said, _ := c.Rollout(ctx, "status"); !strings.Contains(said, "in the window") { // it exits with 3
			return errors.New(said)
		}
		return nil
	})
}

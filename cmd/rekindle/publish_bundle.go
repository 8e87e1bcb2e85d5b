package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"time"

	"aead.dev/minisign"
	"github.com/spf13/cobra"

	"rekindle/agent/assets"
	"rekindle/agent/config"
	"rekindle/agent/rollout/record"
	"rekindle/operator/directory"
	"rekindle/operator/etcd/access"
)

// bundlePublisher is one run of `rekindle publish FILE`.
type bundlePublisher struct {
	*publishFlags
	bundle         *assets.Bundle
	name           string
	overrides      []config.Layer
	common         access.Options
	stdout, stderr io.Writer
}

func (f *publishFlags) publishBundle(c *cobra.Command, common access.Options, file string) error {
	if strings.Join(f.keys, "") != "" {
		return usageError(c, errors.New("a bundle is signed when it is made: leave out --sign"))
	}
	if f.origin.Message != "" {
		return usageError(c, errors.New("a bundle gets its message when it is made: leave out --message"))
	}
	layers, problems, err := readLayers(c.InOrStdin(), f.configs)
	if err = cmp.Or(err, problems.Err()); err != nil {
		return exit{exitUsage, err}
	}
	bundle, err := assets.OpenBundle(file)
	if err != nil {
		return refusal("%s: %w", file, err)
	}
	defer bundle.Close()

	p := bundlePublisher{publishFlags: f, bundle: bundle, name: file, overrides: layers, common: common, stdout: c.OutOrStdout(), stderr: c.ErrOrStderr()}
	if err := p.verify(c.Context()); err != nil {
		return refusal("%s: %w", file, err)
	}
	return p.send(c.Context())
}

// verify reads the whole bundle, and refuses that of another cluster.
func (p bundlePublisher) verify(ctx context.Context) error {
	if p.undoBundle {
		if err := p.bundle.UseUndo(); err != nil {
			return err
		}
	}
	bar := p.newBar()
	err := p.bundle.Verify(ctx, bar.show)
	bar.end()
	if err != nil || p.undoBundle { // an undo follows only its own bundle
		return err
	}

	data, err := p.bundle.Cluster(ctx, p.target)
	if err != nil {
		return err
	}
	for _, key := range p.bundle.Keys() {
		fmt.Fprintf(p.stderr, "%s: publication %s, signed with %s\n", p.name, p.bundle.Publication, key)
	}
	return p.checkOwner(ctx, p.settings(data))
}

func (p bundlePublisher) settings(clusterFile []byte) *config.Config {
	return config.Resolve(append([]config.Layer{{Data: clusterFile}}, p.overrides...)...).Readable
}

func (p bundlePublisher) checkOwner(ctx context.Context, next *config.Config) error {
	var trusted minisign.PublicKey
	hasKey := trusted.UnmarshalText([]byte(next.Assets.PublicKey)) == nil
	if hasKey && !slices.ContainsFunc(p.bundle.Keys(), func(key minisign.PublicKey) bool { return key.Equal(trusted) }) {
		return fmt.Errorf("%w: assets.publicKey has not signed it, so nodes would refuse it: make it with that key", assets.ErrForeign)
	}

	ctx, cancel := context.WithTimeout(ctx, rolloutReadTimeout)
	defer cancel()
	data, _, _ := p.target.Get(ctx, directory.ClusterFile) // the review compares them again
	own := cmp.Or(p.authoritiesCluster(ctx), p.settings(data).Cluster, next.Cluster)
	if cmp.Or(next.Cluster, own) != own && !p.force {
		return fmt.Errorf("%w: it is for the cluster %s, and %s belongs to %s", assets.ErrForeign, next.Cluster, p.at.Store, own)
	}
	return nil
}

func (p bundlePublisher) newBar() *progressBar {
	bar := newProgressBar(p.stderr)
	bar.lines = p.stderr
	return bar
}

// errRehearsed ends a dry run before the first write.
var errRehearsed = errors.New("a dry run")

func (p bundlePublisher) send(ctx context.Context) error {
	rollouts := p.readRecord(ctx, p.stderr)
	options, err := p.options(rollouts, p.stderr)
	if err != nil {
		return err
	}

	start, bar := time.Now(), p.newBar()
	options.Progress = bar.show
	options.Approve = func(*assets.Manifest) error { return p.approve(ctx, rollouts) }
	result, err := p.bundle.Publish(ctx, options)
	bar.end()

	switch {
	case errors.Is(err, errRehearsed):
		p.printRehearsed(p.stdout, p.bundle.Manifest)
	case errors.Is(err, assets.ErrForeign), errors.Is(err, assets.ErrOlder), errors.Is(err, assets.ErrIncomplete):
		return refusal("%s: %w", p.name, err)
	case err != nil && result.Objects > 0:
		return fmt.Errorf("%s: %w\nwhat was uploaded is kept: run it again to go on", p.name, err)
	case err != nil:
		return fmt.Errorf("%s: %w", p.name, err)
	default:
		p.printResult(p.stdout, p.stderr, result, start)
		p.printNext(p.stdout, rollouts)
	}
	return nil
}

// approve gives a bundle the preview and the objections of a directory.
func (p bundlePublisher) approve(ctx context.Context, rollouts record.Record) error {
	cache, err := os.MkdirTemp("", "rekindle-bundle-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(cache)

	next, err := openPublished(ctx, p.bundle.Over(p.target), p.bundle.Publication.ID, cache)
	if err != nil {
		return err
	}
	next.Name, next.Overrides = p.name, p.overrides
	data, _ := next.ReadFile(directory.ClusterFile) // nil if there is none
	if err := p.checkRunning(ctx, p.common, next.Place(directory.ClusterFile), data, p.stderr); err != nil {
		return err
	}

	if p.dryRun {
		return cmp.Or(p.review(ctx, next, rollouts, p.stdout), errRehearsed)
	}
	return p.review(ctx, next, rollouts, p.stderr)
}

// Package bake prepares a machine image, in a Packer provisioner, a chroot or a directory. It does the work that is the same for every
// first boot ahead of time, and removes everything that instances must not share.
//
// Assets are prefetched into the cache that a boot reads, and installed by the engine that a boot uses. A boot therefore neither fetches
// nor unpacks them again, as long as the disk is copied block by block, which preserves inodes and timestamps. After a file-by-file copy,
// everything is read and verified once.
//
// To exclude something from images, add an entry to rules.
package bake

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"time"

	"rekindle/agent/apply"
	"rekindle/agent/assets"
	"rekindle/agent/facts"
	"rekindle/agent/host"
	"rekindle/agent/plan"
)

// recordPath is the location of the Record inside the image.
const recordPath = "/etc/rekindle/baked.json"

// Options configure Bake. Steps whose options are zero are skipped.
type Options struct {
	Root    string
	Version string        // the agent's
	Files   []apply.File  // the program, its units and completions: see Install
	Objects *assets.Store // opened with Root's cache
	Roles   []string      // for the record
	Plans   []*plan.Plan  // one for each of Roles
	Keep    []string      // paths, including their contents, to keep even if a rule matches
	Time    time.Time     // upper bound for modification times; zero leaves them unchanged
	Import  bool          // import container images into containerd's store
	Dry     bool          // report what would change, and change nothing but the cache
	Logger  *slog.Logger
}

// Bake prepares the image. It is idempotent, and refuses a machine that has been a node.
func Bake(ctx context.Context, options Options) (apply.Report, error) {
	b := &baker{Options: options, host: &clampingHost{Host: host.New(options.Root), at: options.Time}}
	for _, step := range []struct {
		name string
		do   func(context.Context) error
	}{
		{"check", b.refuseFormerNode},
		{"policy", b.namePrograms},
		{"install", b.install},
		{"assets", b.installAssets},
		{"images", b.importImages},
		{"clean", b.clean},
		{"record", b.record},
		{"times", b.clamp},
		{"software", b.recordSoftware}, // it records the final file times
		{"labels", b.relabel},
	} {
		if err := step.do(ctx); err != nil {
			return b.report, fmt.Errorf("bake: %s: %w", step.name, err)
		}
	}
	return b.report, nil
}

type baker struct {
	Options
	host     *clampingHost
	assets   []plan.Asset
	imported []string // digests of the archives that containerd's store holds
	report   apply.Report
}

// recordSoftware caches the versions of the installed programs, so that first boots need not query them.
func (b *baker) recordSoftware(ctx context.Context) error {
	real, err := b.host.Path(facts.SoftwarePath)
	if err != nil || b.Dry {
		return err
	}
	software := facts.Software{File: real}
	software.Versions(ctx, facts.System{Root: b.host.Root()})
	if err := b.host.clamp(real); !errors.Is(err, fs.ErrNotExist) { // the file is absent in an image without a cache
		return err
	}
	return nil
}

func (b *baker) addChange(change apply.Change) {
	b.report.Changes = append(b.report.Changes, change)
	b.Logger.Debug("changed", change.Kind, change.Name, "action", change.Action, "detail", change.Detail)
}

func (b *baker) warn(text string) { b.report.Warnings = append(b.report.Warnings, text) }

// refuseFormerNode keeps a node's identity and data out of images. It fails instead of removing them, because they are indistinguishable
// from files that an operator added on purpose.
func (b *baker) refuseFormerNode(context.Context) error {
	found, err := leftovers(b.host.Host, b.Keep)
	if err != nil {
		return err
	}
	var errs []error
	for _, l := range found {
		if l.rule.Node {
			errs = append(errs, errors.New(l.String()))
		}
	}
	if len(errs) > 0 {
		return fmt.Errorf("this machine has been a node; bake a fresh instance of a base image instead: %w", errors.Join(errs...))
	}
	return nil
}

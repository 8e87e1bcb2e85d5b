package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"slices"
	"strings"

	"golang.org/x/term"

	"rekindle/agent/assets"
	"rekindle/agent/health/bulletin"
	"rekindle/agent/pki"
	"rekindle/agent/rollout/record"
	"rekindle/agent/store"
	"rekindle/agent/store/storekey"
	"rekindle/internal/human"
	"rekindle/internal/secret"
	"rekindle/operator/directory"
	"rekindle/operator/directory/check"
	"rekindle/operator/directory/preview"
	"rekindle/operator/etcd/access"
)

// refusal returns the error of a publication that was stopped before it began.
func refusal(format string, args ...any) error {
	return exit{exitUsage, fmt.Errorf("nothing was published: "+format, args...)}
}

// check stops a directory that has errors, or that the running cluster cannot follow.
func (f *publishFlags) check(ctx context.Context, common access.Options, d *directory.Directory, stderr io.Writer) error {
	report, err := checkPublishable(ctx, d, stderr)
	if err != nil {
		return refusal("%w", err)
	}

	data, _ := d.ReadFile(directory.ClusterFile) // nil if there is none; any other error has stopped the check above
	if err := f.checkRunning(ctx, common, d.Place(directory.ClusterFile), data, stderr); err != nil {
		return err
	}
	if n := report.Errors(); n > 0 && !f.force {
		return refusal("%s has %s (--force publishes it anyway)", d.Name, human.Count(n, "error", "errors"))
	}
	return nil
}

// checkPublishable prints what `rekindle check` finds, and fails on what --force does not excuse. The report's errors are those that
// no user-data can mend.
func checkPublishable(ctx context.Context, d *directory.Directory, stderr io.Writer) (check.Report, error) {
	if err := d.Config("", "").Problems.Err(); err != nil {
		return check.Report{}, fmt.Errorf("no node could read its configuration: %w", err)
	}

	report, err := checkDirectory(ctx, d, check.Options{})
	if err != nil {
		return report, err
	}
	report = report.Lenient()
	report.Print(stderr)
	switch {
	case d.ExposesKey:
		return report, fmt.Errorf("a file in %s has a private key", d.Place(directory.RolesDir))
	case d.Unrendered:
		return report, errors.New("without an add-on that cannot be rendered, the masters would delete its objects")
	}
	return report, nil
}

// review prints how next differs from the store's newest publication. It stops a directory that seems to be the wrong one, unless
// --force is given.
func (f *publishFlags) review(ctx context.Context, next directory.Content, rollouts record.Record, out io.Writer) (err error) {
	if err := next.CheckBlobs(); err != nil {
		return refusal("%w", err)
	}
	cache, err := os.MkdirTemp("", "rekindle-published-")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(cache)) }()

	known := preview.Store{Name: f.at.Store, Cluster: f.authoritiesCluster(ctx), Roles: rolesWithNodes(rollouts)}
	f.readRunning(ctx, &known, rollouts)
	var newest assets.Publication
	var unopened, unread error
	known.Newest, newest, unopened = readNewest(ctx, f.target, cache)
	known.Newest.UserData, known.Newest.RolesInUse = next.UserData, known.Roles

	var objections []string
	var changes preview.Changes
	if err := unlessInterrupted(ctx, func() {
		changes, unread = preview.Compare(known.Newest, next)
		objections = known.Objections(next)
	}); err != nil {
		return err
	}
	if err := cmp.Or(unopened, unread); err != nil { // publishing must be able to repair it
		fmt.Fprintln(out, "warning: cannot compare with the newest publication, so the changes below are incomplete:", secret.Mask(err.Error()))
	}

	f.outcome.Changes, f.outcome.Unchanged = changes, changes.Empty()
	if f.dryRun {
		changes.Print(out, preview.Listed)
	} else if newest.ID != "" {
		changes.Print(out, preview.Short)
	}
	warnOfAgents(next, known.Servers, out)
	if known.Downgrades(next) && !f.downgrade && !f.undoBundle {
		return refusal("%s", unaskedDowngrade(next))
	}
	if len(objections) > 0 && next.IsCheckout() {
		objections = append(objections, "it has no programs: run `"+human.Command("mirror", next.Name)+"`, or review it without them: `"+human.Command("diff", next.Name)+"`")
	}
	if len(objections) > 0 && !f.force {
		return refusal("%s does not fit %s (--force publishes it anyway):\n  %s", next.Name, f.at.Store, strings.Join(objections, "\n  "))
	}
	if known.IsForeign(next) {
		return f.askAboutStore(next, out)
	}
	return nil
}

func unaskedDowngrade(next directory.Content) string {
	return fmt.Sprintf("%s has Kubernetes %s, which is older than the masters' version, so it may be an old checkout: give --downgrade if you mean that",
		next.Name, next.Version())
}

// askAboutStore warns that the first publication goes to a store that it does not name. A person has to confirm that. A script goes on,
// because it may fill a mirror's directory.
func (f *publishFlags) askAboutStore(next directory.Content, out io.Writer) error {
	own := next.Config("", "").Readable.Store
	fmt.Fprintf(out, "warning: %s has no publication yet, and %s names another store, %s: check the name, or list it in mirrors\n",
		f.at.Store, next.Name, human.OneLine(own))

	isTerminal, _ := terminal(out)
	return confirm(f.force || f.dryRun || !isTerminal || !term.IsTerminal(int(os.Stdin.Fd())), "yes", out)
}

// readNewest opens a store's newest publication. It returns zero values if there is none.
func readNewest(ctx context.Context, target assets.Target, cache string) (directory.Content, assets.Publication, error) {
	entry, err := assets.ReadEntry(ctx, target, "")
	if errors.Is(err, store.ErrAbsent) {
		return directory.Content{}, assets.Publication{}, nil
	}
	if err != nil {
		return directory.Content{}, assets.Publication{}, err
	}

	content, err := openPublished(ctx, target, entry.ID, cache)
	return content, entry.Publication, err
}

// openPublished opens the publication with this ID. The files that are read go to the directory cache.
func openPublished(ctx context.Context, from assets.Source, id, cache string) (directory.Content, error) {
	opened, err := assets.Open(ctx, assets.Options{Sources: []assets.Source{from}, CacheDir: cache, Publication: id, SyncLater: true})
	if err != nil {
		return directory.Content{}, err
	}
	return directory.Published(ctx, opened)
}

// authoritiesCluster returns the cluster that the store's authorities belong to, or "". A publisher need not be allowed to read them.
func (f *publishFlags) authoritiesCluster(ctx context.Context) string {
	ctx, cancel := context.WithTimeout(ctx, rolloutReadTimeout)
	defer cancel()
	record, err := (&pki.CAStore{Records: f.target}).Record(ctx, pki.Kubernetes)
	if err != nil {
		return ""
	}
	return record.Cluster
}

func (f *publishFlags) readRunning(ctx context.Context, known *preview.Store, rollouts record.Record) {
	known.Servers = f.readBulletins(ctx, rollouts)

	ctx, cancel := context.WithTimeout(ctx, rolloutReadTimeout)
	defer cancel()
	known.ReadRunning(ctx, f.target)
}

// readBulletins returns the servers' bulletins by instance. A publisher need not be allowed to read them.
func (f *publishFlags) readBulletins(ctx context.Context, rollouts record.Record) map[string]bulletin.Bulletin {
	ctx, cancel := context.WithTimeout(ctx, rolloutReadTimeout)
	defer cancel()

	servers := map[string]bulletin.Bulletin{}
	for instance := range rollouts.Servers {
		var posted bulletin.Bulletin
		data, _, err := f.target.Get(ctx, storekey.Bulletin(instance))
		if err == nil && json.Unmarshal(data, &posted) == nil {
			servers[instance] = posted
		}
	}
	return servers
}

// warnOfAgents warns of the agents that are unsupported, and of those that may lack a setting of next.
func warnOfAgents(next directory.Content, servers map[string]bulletin.Bulletin, out io.Writer) {
	if message := bulletin.UnsupportedAgents(servers); message != "" {
		fmt.Fprintln(out, "warning: "+message)
	}

	var agents []string
	for _, posted := range servers {
		agents = append(agents, posted.Agents()...)
	}
	for _, warning := range preview.OlderAgents(next, agents, version) {
		fmt.Fprintln(out, "warning: "+warning)
	}
}

func rolesWithNodes(rollouts record.Record) (names []string) {
	for _, name := range slices.Sorted(maps.Keys(rollouts.Roles)) {
		if rollouts.Roles[name].State != record.Empty {
			names = append(names, name)
		}
	}
	return names
}

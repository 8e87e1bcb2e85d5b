package main

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"rekindle/agent/assets"
	"rekindle/agent/versions"
	"rekindle/internal/human"
	"rekindle/internal/secret"
	"rekindle/operator/directory"
	"rekindle/operator/directory/check"
	"rekindle/operator/directory/preview"
	"rekindle/operator/etcd/access"
	"rekindle/operator/history/audit"
	"rekindle/operator/mirror"
)

type diffFlags struct {
	publishFlags
	common access.Options
	since  timeFlag
}

// auditedFor is how far back the preview of an upgrade reads the audit log. A longer time finds rarer clients, and takes longer.
const auditedFor = 24 * time.Hour

func diffCommand(shared *globalFlags) *cobra.Command {
	var flags diffFlags
	command := &cobra.Command{
		Use:   "diff DIR [BASE]",
		Short: "show what publishing a directory would change, or compare two publications",
		Long: `Checks DIR, and compares it with BASE: a store's newest publication, or another directory. The default is $REKINDLE_STORE, or
else the store that DIR names. It shows each changed setting, each changed object field by field without the values of
Secrets, which nodes restart or drain, and what cannot be undone. Against a store, a minor upgrade of Kubernetes also gets
the clients that use deprecated APIs, the kubelets that would be too old, and whether there will be a way back.

To look back, write either side as STORE@PUBLICATION, with a serial or the start of an ID. A cluster's directory can stand for
its store there. The command then only compares.

It only reads, and needs none of the programs that "rekindle mirror" downloads. See docs/guides/review.md.

Exits with 0 if nothing changes, with 3 if something does, with 2 if "rekindle publish" would refuse DIR, and with 1 if a
part of BASE cannot be read.`,
		Example: `  rekindle diff prod
  rekindle diff prod ../main/prod -o markdown > comment.md
  rekindle diff prod s3://my-bucket/prod -o json
  rekindle diff prod@7 prod@5   # what has changed from publication 5 to 7`,
		Args: cobra.RangeArgs(1, 2),
		RunE: func(c *cobra.Command, args []string) error {
			flags.common = shared.options(c.ErrOrStderr())
			if isStore(args[0]) || slices.ContainsFunc(args, namesPublication) {
				return flags.comparePublications(c, args[0], strings.Join(args[1:], ""))
			}
			return flags.run(c, args[0], strings.Join(args[1:], ""))
		},
	}
	s3Flags(command.Flags(), &flags.at, "with a store: ")
	command.Flags().StringArrayVar(&flags.configs, "config", nil, "file that overrides cluster.yaml, such as user-data; repeatable")
	command.Flags().Var(&flags.since, "since", "for a minor upgrade: read the audit log from this time on (default: 24h ago)")
	flags.addGroups(command.Flags())
	flags.addDowngrade(command.Flags())
	flags.format.add(command, "markdown")
	return command
}

// review is the result of `rekindle diff`.
type review struct {
	Directory string `json:"directory"`
	Base      string `json:"base"`
	Changed   bool   `json:"changed"`
	// Refusals say why `rekindle publish` would stop.
	Refusals []string      `json:"refusals"`
	Findings []check.Entry `json:"findings"`
	preview.Changes
}

func (f *diffFlags) run(c *cobra.Command, dir, base string) (err error) {
	d, err := f.readDirectory(c.Context(), c.InOrStdin(), dir)
	if err != nil {
		return exit{exitUsage, err}
	}
	defer func() { err = errors.Join(err, d.Close()) }()

	report, err := checkDirectory(c.Context(), d, check.Options{NoPrograms: d.IsCheckout()})
	if err != nil {
		return err
	}
	report = report.Lenient()
	r := review{Directory: dir, Base: base, Refusals: []string{}, Findings: withoutSecrets(d, report.Entries())}
	if err := d.Config("", "").Problems.Err(); err != nil || d.Unrendered { // the changes would be wrong
		r.Changes, _ = preview.Compare(directory.Content{}, directory.Content{}) // empty lists
		r.Refusals = []string{dir + " cannot be read whole"}
		return f.print(c.OutOrStdout(), r)
	}
	if n := report.Errors(); n > 0 {
		r.Refusals = append(r.Refusals, dir+" has "+human.Count(n, "error", "errors"))
	}

	if r.Base == "" {
		if r.Base, err = orItsStore(c, cmp.Or(os.Getenv(storeVariable), dir)); err != nil {
			return exit{exitUsage, fmt.Errorf("%w, or give a BASE", err)}
		}
	}
	if isStore(r.Base) {
		err = f.withStore(c.Context(), d, &r)
	} else {
		err = f.withDirectory(c.Context(), d, &r)
	}
	if err != nil {
		return err
	}
	r.Changed = !r.Empty()
	return f.print(c.OutOrStdout(), r)
}

// withoutSecrets drops the messages about files that have a Secret. A parser's error repeats a part of the text.
func withoutSecrets(d *directory.Directory, findings []check.Entry) []check.Entry {
	for _, path := range d.Addons() {
		isAbout := func(e check.Entry) bool { return e.File == d.Place(path) && e.Severity == "error" }
		if !slices.ContainsFunc(findings, isAbout) {
			continue
		}

		data, _ := d.ReadFile(path) // a finding has the error
		for i, e := range findings {
			if isAbout(e) && bytes.Contains(data, []byte("Secret")) {
				findings[i].Message, findings[i].Remedy = "has a mistake, and may have a Secret", "`rekindle check` shows it"
			}
		}
	}
	return findings
}

// hashed returns a directory's content with its digests. A checkout gets those of its downloads from mirror.lock, or else from base.
func hashed(ctx context.Context, d *directory.Directory, base directory.Content) (directory.Content, error) {
	manifest, err := assets.Scan(ctx, d.PublishOptions(assets.PublishOptions{}))
	if err != nil {
		return directory.Content{}, exit{exitUsage, fmt.Errorf("%s: %w", d.Name, err)}
	}
	if !d.IsCheckout() {
		return d.With(manifest), nil
	}

	locked, err := mirror.LockedDigests(d.Name)
	if err != nil {
		return directory.Content{}, exit{exitUsage, err}
	}
	return d.With(manifest).WithDownloads(base.Digests).WithDownloads(locked), nil
}

func (f *diffFlags) withDirectory(ctx context.Context, d *directory.Directory, r *review) (err error) {
	other, err := directory.Read(ctx, r.Base, directory.Options{UserData: d.UserData})
	if err != nil {
		return exit{exitUsage, fmt.Errorf("the base: %w; give a directory, s3://BUCKET/PREFIX or dir:///PATH", err)}
	}
	defer func() { err = errors.Join(err, other.Close()) }()
	if other.Unrendered {
		return fmt.Errorf("the base: %w", other.Problems.Err())
	}

	was, err := hashed(ctx, other, directory.Content{})
	if err != nil {
		return exit{exitFailed, err}
	}
	next, err := hashed(ctx, d, was)
	if err != nil {
		return err
	}
	if other.IsCheckout() && !d.IsCheckout() { // what no lock file lists counts as unchanged
		was = was.WithDownloads(next.Digests).WithDownloads(was.Digests)
	}
	return r.compare(ctx, was, next, func() []string { return preview.Impossible(was, next) })
}

// compare adds the changes and the objections. An incomplete preview is an error, so that no rule of a pipeline can pass it.
func (r *review) compare(ctx context.Context, was, next directory.Content, objections func() []string) error {
	var unread error
	if err := unlessInterrupted(ctx, func() {
		r.Changes, unread = preview.Compare(was, next)
		r.Refusals = append(r.Refusals, objections()...)
	}); err != nil {
		return err
	}
	if unread != nil {
		return fmt.Errorf("cannot compare with %s: %w\nif its templates need user-data, give --config; otherwise review the change by hand, "+
			"since `rekindle publish` repairs a store", r.Base, unread)
	}
	if next.HasSettings() && !was.HasSettings() {
		r.Final = append(r.Final, "the base has no cluster.yaml, so this is a first publication, which fixes the cluster's networks; "+
			"if the cluster exists, the base is the wrong one")
	}
	return nil
}

func (f *diffFlags) withStore(ctx context.Context, d *directory.Directory, r *review) (err error) {
	f.at.Store = r.Base
	if err := f.open(ctx, f.common); err != nil {
		return err
	}
	cache, err := os.MkdirTemp("", "rekindle-published-")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(cache)) }()

	rollouts := f.readRecord(ctx, io.Discard)
	known := preview.Store{Name: r.Base, Cluster: f.authoritiesCluster(ctx), Roles: rolesWithNodes(rollouts)}
	f.readRunning(ctx, &known, rollouts)
	if known.Newest, _, err = readNewest(ctx, f.target, cache); err != nil {
		return fmt.Errorf("%s: the newest publication: %w; see docs/guides/review.md for the permissions", r.Base, err)
	}
	known.Newest.UserData, known.Newest.RolesInUse = d.UserData, known.Roles
	next, err := hashed(ctx, d, known.Newest)
	if err != nil {
		return err
	}

	if err := r.compare(ctx, known.Newest, next, func() []string { return known.Objections(next) }); err != nil {
		return err
	}
	if known.Downgrades(next) && !f.downgrade {
		r.Refusals = append(r.Refusals, unaskedDowngrade(next))
	}
	if known.Upgrades(next) {
		r.Upgrade = append(known.Forecast(next), f.deprecatedAPIs(ctx, next.Version())...)
	}

	ctx, cancel := context.WithTimeout(ctx, rolloutReadTimeout)
	defer cancel()
	refused, _ := versions.Refused(ctx, f.target, d.Config("", "").Readable) // a reviewer need not be allowed to read what runs
	for _, why := range refused {
		r.Refusals = append(r.Refusals, why.Error())
	}
	return nil
}

// deprecatedAPIs says which clients in the stored audit log use an API that is deprecated.
func (f *diffFlags) deprecatedAPIs(ctx context.Context, kubernetes string) []string {
	opened, _, err := f.at.Open(ctx, f.at.AWS(f.common))
	var found audit.Deprecations
	if err == nil {
		now := time.Now()
		found, err = audit.FindDeprecations(ctx, opened, audit.Span{From: cmp.Or(f.since.Time, now.Add(-auditedFor)), To: now})
	}
	if err != nil {
		return []string{"! cannot tell which clients use deprecated APIs: " + err.Error()}
	}
	return found.Lines(kubernetes)
}

func (r review) verdict() (text string, code int) {
	switch {
	case len(r.Refusals) > 0:
		return "publish would refuse it", exitUsage
	case r.Changed:
		return "it differs", exitNotYet
	}
	return "no change", 0
}

func (f *diffFlags) print(w io.Writer, r review) error {
	var stoppers, warnings []string
	for i, why := range r.Refusals {
		r.Refusals[i] = secret.Mask(why)
		stoppers = append(stoppers, "! "+human.OneLine(r.Refusals[i]))
	}
	for _, entry := range r.Findings {
		if entry.Severity == "error" {
			stoppers = append(stoppers, entry.String())
		} else {
			warnings = append(warnings, entry.String())
		}
	}

	verdict, code := r.verdict()
	compared := human.OneLine(r.Directory + human.When(r.Base != "", " against "+r.Base))
	return f.format.print(w, r, func() {
		if f.format == "markdown" {
			fmt.Fprintf(w, "### rekindle diff: %s\n", verdict)
			preview.WriteBlock(w, "Compared", append([]string{compared}, stoppers...), preview.MaxMarkdown/6)
			r.Markdown(w)
			if len(warnings) > 0 {
				preview.WriteBlock(w, "Warnings", warnings, preview.MaxMarkdown/10)
			}
			return
		}
		for _, line := range stoppers {
			fmt.Fprintln(w, line)
		}
		r.Print(w, preview.Whole)
		for _, line := range warnings {
			fmt.Fprintln(w, line)
		}
		fmt.Fprintf(w, "%s: %s\n", compared, human.Paint(w, verdictColors[code], verdict))
	}, code)
}

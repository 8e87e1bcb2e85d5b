package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"time"

	"github.com/spf13/cobra"

	"rekindle/agent/assets"
	"rekindle/agent/rollout/record"
	"rekindle/internal/human"
	"rekindle/internal/osfile"
	"rekindle/operator/directory"
)

type bundleFlags struct {
	publishFlags
	output, since string
}

func bundleCommand() *cobra.Command {
	var flags bundleFlags
	command := &cobra.Command{
		Use:   "bundle DIR",
		Short: "write a directory as one signed file, to publish behind an air gap",
		Long: `Checks DIR, renders its charts, and writes it with its programs and images. On the other side, "rekindle publish FILE STORE"
needs no key, no helm and no network but the store. See docs/guides/air-gap.md.`,
		Example: `  rekindle bundle prod --sign minisign.key -o first.bundle
  rekindle bundle prod --sign minisign.key -o second.bundle --since first.bundle`,
		Args: cobra.ExactArgs(1),
		RunE: func(c *cobra.Command, args []string) error { return flags.run(c, args[0]) },
	}
	set := command.Flags()
	flags.addSigning(set)
	set.StringVarP(&flags.output, "output", "o", "", "a new file outside of DIR (default: CLUSTER-TIME.bundle)")
	set.StringVar(&flags.since, "since", "", "leave out the files of this earlier bundle, or of this copy of the store's manifest.json")
	set.StringArrayVar(&flags.configs, "config", nil, "file that overrides cluster.yaml in the checks, such as user-data; repeatable")
	set.BoolVar(&flags.force, "force", false, "write it although the check of DIR finds errors")
	return command
}

func (f *bundleFlags) run(c *cobra.Command, dir string) (err error) {
	d, err := f.readDirectory(c.Context(), c.InOrStdin(), dir, f.keys...)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, d.Close()) }()

	cluster := cmp.Or(d.Config("", "").Readable.Cluster, "rekindle")
	f.output = cmp.Or(f.output, cluster+time.Now().UTC().Format("-20060102T150405Z")+".bundle")
	since, err := f.checkInput(c.Context(), d, c.ErrOrStderr())
	if err != nil {
		return exit{exitUsage, fmt.Errorf("nothing was written: %w", err)}
	}
	f.noteCommit(c.Context(), d)
	options, err := f.options(record.Record{}, c.ErrOrStderr())
	if err != nil {
		return err
	}
	if options.Key == nil {
		options.Warn("without --sign anybody can change the bundle on its way, and a signed store refuses it")
	}

	var result assets.Result
	bar := newProgressBar(c.ErrOrStderr())
	bar.lines, options.Progress = c.ErrOrStderr(), bar.show
	options.Approve = func(m *assets.Manifest) error { return d.With(m).CheckBlobs() }
	err = osfile.Replace(f.output, 0o600, "", func(w io.Writer) (err error) { // add-ons may have Secrets
		result, err = assets.WriteBundle(c.Context(), d.PublishOptions(options), since, w)
		return err
	})
	bar.end()
	if err != nil {
		return fmt.Errorf("%s was not written: %w", f.output, err)
	}

	fmt.Fprintf(c.OutOrStdout(), "%s: publication %s, %s in %s\n", f.output, result.Publication, human.Bytes(result.Sent),
		human.Count(result.Uploaded, "object", "objects"))
	if f.since != "" {
		fmt.Fprintf(c.OutOrStdout(), "the store must have publication %s; --undo returns to that\n", since.Publication)
	}
	fmt.Fprintf(c.OutOrStdout(), "next, on the other side: %s\n", human.Command("publish", filepath.Base(f.output), "STORE"))
	return nil
}

// checkInput checks the flags and the directory, and returns what --since names.
func (f *bundleFlags) checkInput(ctx context.Context, d *directory.Directory, stderr io.Writer) (since assets.Base, err error) {
	if f.output == "-" {
		return since, errors.New("a bundle cannot go to standard output, because the next one needs it for --since: give --output a file, or ./- for that name")
	}
	if _, err := os.Lstat(f.output); err == nil {
		return since, fmt.Errorf("%s exists, and may be needed for --since or --undo: give --output another name", f.output)
	}
	if isInside(f.output, d.Name) {
		return since, fmt.Errorf("%s would be published with the directory: give --output a place outside of it", f.output)
	}
	if f.since != "" {
		if since, err = assets.ReadBase(f.since); err != nil {
			return since, fmt.Errorf("--since %s: %w; give the last bundle, or a copy of the store's manifest.json", f.since, err)
		}
	}

	report, err := checkPublishable(ctx, d, stderr)
	if n := report.Errors(); err == nil && n > 0 && !f.force {
		err = fmt.Errorf("%s has %s (--force writes it anyway)", d.Name, human.Count(n, "error", "errors"))
	}
	return since, err
}

// isInside reports whether a path is in a directory, apart from the hidden entries at its top.
func isInside(path, dir string) bool {
	path, errPath := filepath.Abs(path)
	dir, errDir := filepath.Abs(dir)
	below, err := filepath.Rel(dir, path)
	return errors.Join(errPath, errDir, err) == nil && below[0] != '.'
}

package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"

	"rekindle/agent/assets"
	"rekindle/internal/human"
	"rekindle/internal/osfile"
)

func rolloutExportCommand(flags *rolloutFlags) *cobra.Command {
	var to string
	command := &cobra.Command{
		Use:   "export STORE [PUBLICATION] --to DIR",
		Short: "write the files of a publication to a new directory",
		Long: `PUBLICATION is a serial or at least the first 6 digits of an ID. The default is the newest. Each file is checked against its
digest. Charts are rendered, and cluster.yaml has the files that it includes merged in. You can publish the directory as it is.`,
		Example:     `  rekindle rollout export s3://my-bucket/prod 7 --to prod-7`,
		Args:        cobra.RangeArgs(1, 2),
		Annotations: map[string]string{requiredFlag: "to"},
	}
	flags.run = func(c *cobra.Command, args []string) error {
		if _, err := os.Lstat(to); err == nil {
			return exit{exitUsage, fmt.Errorf("%s exists: give --to a new directory", to)}
		}
		entry, err := flags.find(c.Context(), append(args, "")[0])
		if err == nil {
			err = export(c.Context(), flags.target, entry, filepath.Clean(to))
		}
		if err != nil {
			return err
		}
		fmt.Fprintf(c.OutOrStdout(), "%s: wrote %s of publication %s\n", to, human.Count(len(entry.Objects), "file", "files"), entry.Publication)
		return nil
	}
	command.Flags().StringVar(&to, "to", "", "the `directory` to create")
	command.ValidArgsFunction = flags.completePublications
	return command
}

// find returns the publication with a serial or an ID prefix, or the newest for "".
func (f *rolloutFlags) find(ctx context.Context, name string) (assets.Entry, error) {
	state, err := f.read(ctx)
	switch {
	case err != nil:
		return assets.Entry{}, err
	case name != "":
		return state.Find(ctx, name)
	case state.Newest.ID == "":
		return assets.Entry{}, errors.New("the store has lost its manifest: name a publication of `rekindle rollout history`")
	}
	return state.Newest, nil
}

// export makes the directory only once it is whole, because publishing a part of it would delete add-ons.
func export(ctx context.Context, from assets.Source, entry assets.Entry, dir string) error {
	work, err := os.MkdirTemp(filepath.Dir(dir), ".rekindle-export-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(work)

	cache, files := filepath.Join(work, "cache"), filepath.Join(work, "files")
	opened, err := assets.Open(ctx, assets.Options{Sources: []assets.Source{from}, CacheDir: cache, Publication: entry.ID, SyncLater: true})
	if err == nil {
		err = errors.Join(opened.Fetch(ctx, entry.Objects...), os.Mkdir(files, 0o700)) // add-ons may have Secrets
	}
	if err != nil {
		return err
	}

	for _, o := range entry.Objects {
		if err := copyOut(opened.File(o), filepath.Join(files, filepath.FromSlash(o.Path))); err != nil {
			return err
		}
	}
	return osfile.RenameNew(files, dir)
}

func copyOut(from, to string) error {
	source, err := os.Open(from)
	if err != nil {
		return err
	}
	defer source.Close()
	if err := os.MkdirAll(filepath.Dir(to), 0o755); err != nil {
		return err
	}

	target, err := os.Create(to)
	if err != nil {
		return err
	}
	_, err = io.Copy(target, source)
	return errors.Join(err, target.Close())
}

package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"rekindle/internal/human"
	"rekindle/operator/directory"
	"rekindle/operator/directory/layout"
	"rekindle/operator/mirror"
)

func imagesCommand(shared *globalFlags) *cobra.Command {
	command := &cobra.Command{
		Use:   "images",
		Short: "add, list and remove the container images that nodes pull from the store",
		Long:  `They are kept in DIR/images/registry, and reach the nodes with "rekindle publish". See docs/guides/registry.md.`,
	}
	command.AddCommand(imagesAddCommand(), imagesListCommand(shared), imagesRemoveCommand())
	return command
}

func imagesAddCommand() *cobra.Command {
	var options mirror.Options
	var name string
	command := &cobra.Command{
		Use:   "add DIR SOURCE...",
		Short: "add images from a registry, an archive, an OCI layout or a directory of skopeo",
		Long: `If one SOURCE fails, no image is added. If a SOURCE has several images with tags but no names, --name REPOSITORY adds all of
them, and --name REPOSITORY:TAG one.`,
		Example: `  rekindle images add prod nginx:1.29
  rekindle images add prod web.tar
  rekindle images add prod ./layout --name example.com/shop/web:1.2`,
		Args: cobra.MinimumNArgs(2),
		RunE: func(c *cobra.Command, args []string) error {
			if name != "" && (len(args) > 2 || strings.Contains(name, "@")) {
				return usageError(c, errors.New("--name takes one SOURCE, and a name with a tag"))
			}
			if err := checkArches(options.Arches); err != nil {
				return exit{exitUsage, err}
			}

			bar := newProgressBar(c.ErrOrStderr())
			bar.lines = c.ErrOrStderr()
			options.Dir, options.Progress, options.Parallel = args[0], bar.show, max(1, options.Parallel)
			return editImages(options, c.OutOrStdout(), c.ErrOrStderr(), func(e mirror.Editor) error {
				defer bar.end()
				for _, source := range args[1:] {
					if err := addImages(c.Context(), e, source, name); err != nil {
						return fmt.Errorf("nothing was added: %s: %w", source, err)
					}
				}
				return nil
			})
		},
	}
	set := command.Flags()
	set.StringVar(&name, "name", "", "the name under which pods pull the image (default: the one that it has)")
	set.StringSliceVar(&options.Arches, "arch", nil, "architectures to take from a registry (default: those of rekindle mirror, or amd64)")
	downloadFlags(set, &options)
	return command
}

// fileName matches what is meant as a path, so that a mistyped one is not sent to a registry.
var fileName = regexp.MustCompile(`^[./~]|\\|/$|\.(tar|tgz|gz|zst|oci)$`)

func addImages(ctx context.Context, e mirror.Editor, source, given string) (err error) {
	var as string
	if given != "" {
		if as, err = layout.Name(given); err != nil {
			return err
		}
	}

	_, err = os.Stat(source)
	switch {
	case err == nil:
		return e.Import(ctx, source, given)
	case fileName.MatchString(source):
		return errors.Unwrap(err)
	}
	source = strings.TrimPrefix(source, "docker://")
	name, err := layout.Name(source)
	if err != nil {
		return err
	}
	err = e.Pull(ctx, name, as)
	e.AddTag(source)
	return err
}

func imagesRemoveCommand() *cobra.Command {
	return &cobra.Command{
		Use:     "remove DIR IMAGE...",
		Short:   "remove images, and the layers that no other image has",
		Long:    `If one IMAGE is unknown, it removes none, and exits with 2.`,
		Example: "  rekindle images remove prod nginx:1.29",
		Args:    cobra.MinimumNArgs(2),
		RunE: func(c *cobra.Command, args []string) error {
			return editImages(mirror.Options{Dir: args[0]}, c.OutOrStdout(), c.ErrOrStderr(), func(e mirror.Editor) error {
				before := maps.Clone(e.Names)
				for _, given := range args[1:] {
					name, _ := layout.Name(given)
					if _, known := before[name]; !known {
						return exit{exitUsage, fmt.Errorf("nothing was removed: there is no image %s: see `%s`", cmp.Or(name, given), human.Command("images", "list", args[0]))}
					}
					if tag, has := layout.Tag(given); has && before[tag].Digest == before[name].Digest {
						delete(e.Names, tag)
					}
					delete(e.Names, name)
				}
				return nil
			})
		},
	}
}

// editImages changes a directory's images, and prints the names that have changed.
func editImages(o mirror.Options, out, stderr io.Writer, change func(mirror.Editor) error) error {
	if _, err := os.Stat(filepath.Join(o.Dir, directory.ClusterFile)); err != nil {
		return exit{exitUsage, fmt.Errorf("%s has no cluster.yaml: give the cluster's directory first, and publish it afterwards", o.Dir)}
	}

	var lines, warnings []string
	err := mirror.Edit(o, func(e mirror.Editor) error {
		before := maps.Clone(e.Names)
		err := change(e)
		for name, now := range e.Names {
			image, _ := e.Describe(now.Digest) // a new one is complete
			what := fmt.Sprintf("%s (%s)", now.Digest, human.OneLine(strings.Join(image.Arches, ", ")))
			if old, had := before[name]; !had {
				lines = append(lines, fmt.Sprintf("added %s, %s", name, what))
			} else if old.Digest != now.Digest {
				lines = append(lines, fmt.Sprintf("moved %s from %.19s to %s", name, old.Digest, what))
			}
			if flaw, remedy := image.Flaw(e.Arches()); flaw != "" && before[name].Digest != now.Digest {
				warnings = append(warnings, human.OneLine(fmt.Sprintf("warning: %s %s: %s", name, flaw, remedy)))
			}
			delete(before, name)
		}
		for name := range before {
			lines = append(lines, "removed "+name)
		}
		return err
	})
	if err != nil {
		return err
	}

	for _, warning := range slices.Sorted(slices.Values(warnings)) {
		fmt.Fprintln(stderr, warning)
	}
	slices.Sort(lines)
	fmt.Fprintf(out, "%s\nnext: %s\n", cmp.Or(strings.Join(lines, "\n"), "no name has changed"), human.Command("publish", o.Dir, "STORE"))
	return nil
}

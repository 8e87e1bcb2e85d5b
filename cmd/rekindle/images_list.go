package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"slices"
	"strings"

	"github.com/opencontainers/go-digest"
	"github.com/spf13/cobra"
	"golang.org/x/sync/errgroup"

	"rekindle/internal/human"
	"rekindle/operator/directory/layout"
	"rekindle/operator/etcd/access"
)

// listedImage is a row of `rekindle images list`. The command's help documents its JSON.
type listedImage struct {
	Name   string        `json:"name"`
	Digest digest.Digest `json:"digest"`
	Arches []string      `json:"architectures"`
	Size   int64         `json:"size"`
	Error  string        `json:"error,omitempty"`
}

func imagesListCommand(shared *globalFlags) *cobra.Command {
	var flags publishFlags
	var format output
	command := &cobra.Command{
		Use:   "list DIR|STORE",
		Short: "list the images of a directory, or of a store's newest publication",
		Long: `Exits with 1 if an image is incomplete. The JSON has "name", "digest", "architectures", "size" and "error" for each
image.`,
		Example: `  rekindle images list prod
  rekindle images list s3://my-bucket/prod --format json`,
		Args: cobra.ExactArgs(1),
		RunE: func(c *cobra.Command, args []string) (err error) {
			var all []listedImage
			if flags.at.Store = args[0]; isStore(args[0]) {
				all, err = flags.publishedImages(c.Context(), shared.options(c.ErrOrStderr()))
			} else {
				all, err = directoryImages(args[0])
			}
			if err != nil {
				return err
			}

			whole := !slices.ContainsFunc(all, func(i listedImage) bool { return i.Error != "" })
			return format.print(c.OutOrStdout(), all, func() { printImages(c.OutOrStdout(), all) }, exitCodeUnless(whole, exitFailed))
		},
	}
	s3Flags(command.Flags(), &flags.at, "")
	format.add(command)
	return command
}

func directoryImages(dir string) ([]listedImage, error) {
	if _, err := os.ReadDir(dir); err != nil {
		return nil, err
	}
	l, err := layout.Open(dir)
	if err != nil {
		return nil, err
	}

	roots := map[string]digest.Digest{}
	for name, root := range l.Names {
		roots[name] = root.Digest
	}
	return describeImages(roots, l.Describe), nil
}

func (f *publishFlags) publishedImages(ctx context.Context, common access.Options) (_ []listedImage, err error) {
	if err := f.open(ctx, common); err != nil {
		return nil, err
	}
	cache, err := os.MkdirTemp("", "rekindle-images-")
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(cache)) }()

	content, newest, err := readNewest(ctx, f.target, cache)
	if err == nil && newest.ID == "" {
		err = fmt.Errorf("%s has no publication: check its name, or run `rekindle publish`", f.at.Store)
	}
	if err != nil {
		return nil, err
	}
	return describeImages(content.Tags(), content.Image), nil
}

func describeImages(roots map[string]digest.Digest, describe func(digest.Digest) (layout.Image, error)) []listedImage {
	all := make([]listedImage, len(roots))
	var group errgroup.Group
	group.SetLimit(16)
	for i, name := range slices.Sorted(maps.Keys(roots)) {
		group.Go(func() error {
			image, err := describe(roots[name])
			all[i] = listedImage{Name: name, Digest: roots[name], Arches: image.Arches, Size: image.Size()}
			if err != nil {
				all[i].Error = err.Error()
			}
			return nil
		})
	}
	_ = group.Wait() // the rows have the errors
	return all
}

func printImages(out io.Writer, all []listedImage) {
	rows := [][]string{{"IMAGE", "DIGEST", "SIZE", "ARCHITECTURES"}}
	for _, i := range all {
		rows = append(rows, []string{i.Name, fmt.Sprintf("%.19s", i.Digest), human.Bytes(i.Size), human.OneLine(strings.Join(i.Arches, ", ") + i.Error)})
	}
	printTable(out, rows)
}

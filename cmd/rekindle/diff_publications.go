package main

import (
	"errors"
	"fmt"
	"os"
	"regexp"

	"github.com/spf13/cobra"

	"rekindle/operator/directory"
	"rekindle/operator/directory/check"
	"rekindle/operator/rollout/admin"
)

// publicationArgument is a store or a cluster's directory, and a serial or an ID prefix.
var publicationArgument = regexp.MustCompile(`^(.+)@([0-9a-f]+)$`)

func namesPublication(arg string) bool {
	return publicationArgument.MatchString(arg) && !isDirectory(arg)
}

// comparePublications is `rekindle diff` where a side is past. Nothing is about to be published, so it has no checks and no refusals.
func (f *diffFlags) comparePublications(c *cobra.Command, first, base string) error {
	if base == "" {
		return incomplete("missing BASE: a publication is compared with a directory, a store or another publication")
	}
	next, closeNext, err := f.openSide(c, first, directory.Content{})
	if err != nil {
		return err
	}
	defer closeNext()
	was, closeWas, err := f.openSide(c, base, next)
	if err != nil {
		return err
	}
	defer closeWas()
	if next.IsCheckout() {
		next = next.WithDownloads(was.Digests).WithDownloads(next.Digests)
	}

	r := review{Directory: first, Base: base, Refusals: []string{}, Findings: []check.Entry{}}
	if err := r.compare(c.Context(), was, next, func() []string { return nil }); err != nil {
		return err
	}
	r.Changed = !r.Empty()
	return f.print(c.OutOrStdout(), r)
}

// openSide opens a directory, a store's newest publication, or PLACE@PUBLICATION. A checkout takes the downloads that it lacks from other.
func (f *diffFlags) openSide(c *cobra.Command, arg string, other directory.Content) (_ directory.Content, done func(), err error) {
	if isStore(arg) || namesPublication(arg) {
		return f.openPublication(c, arg)
	}

	d, err := f.readDirectory(c.Context(), c.InOrStdin(), arg)
	if err != nil {
		return directory.Content{}, nil, exit{exitUsage, err}
	}
	content, err := hashed(c.Context(), d, other)
	if problem := d.Config("", "").Problems.Err(); problem != nil || d.Unrendered {
		err = exit{exitUsage, fmt.Errorf("%s cannot be read whole: %w", arg, errors.Join(problem, d.Problems.Err()))}
	}
	if err != nil {
		return content, nil, errors.Join(err, d.Close())
	}
	return content, func() { _ = d.Close() }, nil // it removes only temporary files
}

func (f *diffFlags) openPublication(c *cobra.Command, arg string) (content directory.Content, done func(), err error) {
	place, name := arg, ""
	if parts := publicationArgument.FindStringSubmatch(arg); parts != nil {
		place, name = parts[1], parts[2]
	}
	if place, err = orItsStore(c, place); err != nil {
		return content, nil, exit{exitUsage, err}
	}

	side := rolloutFlags{publishFlags: f.publishFlags}
	side.at.Store = place
	if err := side.open(c.Context(), f.common); err != nil {
		return content, nil, err
	}
	entry, err := side.find(c.Context(), name)
	if errors.Is(err, admin.ErrEmpty) || errors.Is(err, admin.ErrUnknown) {
		err = exit{exitUsage, err}
	}
	if err != nil {
		return content, nil, fmt.Errorf("%s: %w", arg, err)
	}

	cache, err := os.MkdirTemp("", "rekindle-published-")
	if err != nil {
		return content, nil, err
	}
	if content, err = openPublished(c.Context(), side.target, entry.ID, cache); err != nil {
		return content, nil, errors.Join(fmt.Errorf("%s: %w", arg, err), os.RemoveAll(cache))
	}
	content.Name = arg
	return content, func() { _ = os.RemoveAll(cache) }, nil
}

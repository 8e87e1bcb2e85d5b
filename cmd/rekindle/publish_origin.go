package main

import (
	"cmp"
	"context"
	"fmt"
	"os"

	"github.com/spf13/pflag"

	"rekindle/agent/assets"
	"rekindle/internal/secret"
	"rekindle/operator/directory"
	"rekindle/operator/directory/repository"
)

func (f *publishFlags) addOrigin(set *pflag.FlagSet) {
	set.StringVar(&f.origin.Author, "author", "", "who publishes, for the history (default: $REKINDLE_AUTHOR, or USER@HOST)")
	set.StringVarP(&f.origin.Message, "message", "m", "", "why, for the history; every node can read it (default: the commit's subject)")
}

// noteCommit takes the commit of the directory that is published.
func (f *publishFlags) noteCommit(ctx context.Context, d *directory.Directory) {
	f.origin.Commit, f.subject = repository.Commit(ctx, d.Name, d.Shared)
}

// completeOrigin returns the origin with its defaults.
func (f *publishFlags) completeOrigin() (assets.Origin, error) {
	o := f.origin
	if o.Author = cmp.Or(o.Author, os.Getenv("REKINDLE_AUTHOR")); o.Author == "" {
		user, _ := currentUser() // a container's user may have no name
		host, _ := os.Hostname()
		o.Author = user + "@" + host
	}
	if max(len(o.Author), len(o.Message)) > assets.MaxOriginText {
		return o, exit{exitUsage, fmt.Errorf("--author and --message may each have %d bytes: name a ticket that has the rest", assets.MaxOriginText)}
	}

	o.Message = secret.Mask(cmp.Or(o.Message, f.subject))
	return o, nil
}

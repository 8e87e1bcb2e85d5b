package main

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"rekindle/agent/config"
	"rekindle/internal/human"
	"rekindle/operator/directory"
	"rekindle/roles"
)

// withCompletions lets a shell complete the values of the flags that several commands have.
func withCompletions(command *cobra.Command) *cobra.Command {
	for name, complete := range map[string]cobra.CompletionFunc{
		"role":       completeRoles,
		"pool":       completePools,
		"arch":       words(directory.Architectures...),
		"etcd":       words("main", "events"),
		"log-format": words("text", "json"),
	} {
		if command.LocalFlags().Lookup(name) != nil {
			_ = command.RegisterFlagCompletionFunc(name, complete) // the flag exists
		}
	}

	for _, below := range command.Commands() {
		withCompletions(below)
	}
	return command
}

func words(all ...string) cobra.CompletionFunc {
	return cobra.FixedCompletions(all, cobra.ShellCompDirectiveNoFileComp)
}

// typedDirectory returns the cluster's directory among the arguments so far, or the current one.
func typedDirectory(args []string) string {
	if at := slices.IndexFunc(args, isClusterDirectory); at >= 0 {
		return args[at]
	}
	return "."
}

func completeRoles(_ *cobra.Command, args []string, _ string) ([]string, cobra.ShellCompDirective) {
	var overlay fs.FS
	if dir := typedDirectory(args); isClusterDirectory(dir) && isDirectory(filepath.Join(dir, directory.RolesDir)) {
		overlay = os.DirFS(filepath.Join(dir, directory.RolesDir))
	}
	names, _ := roles.List(roles.Builtin(), overlay) // a completion has no place for errors
	return safeWords(names), cobra.ShellCompDirectiveNoFileComp
}

func completePools(c *cobra.Command, args []string, _ string) ([]string, cobra.ShellCompDirective) {
	layers, _, _ := readLayers(c.InOrStdin(), []string{typedDirectory(args)}) // as above
	return safeWords(config.Resolve(layers...).Sections.Pools), cobra.ShellCompDirectiveNoFileComp
}

func safeWords(all []string) []string {
	for i, word := range all {
		all[i] = human.OneLine(word)
	}
	return all
}

const (
	// completionTimeout is how long a shell waits for a store.
	completionTimeout = 5 * time.Second
	// completedPublications is how many of the newest it offers.
	completedPublications = 10
)

// completePublications offers the serials of a store's publications, with their times.
func (f *rolloutFlags) completePublications(c *cobra.Command, args []string, _ string) (serials []string, _ cobra.ShellCompDirective) {
	place := cmp.Or(c.Flag("store").Value.String(), os.Getenv(storeVariable))
	if len(args) > 0 {
		place = args[0]
	}
	if place == "" {
		return nil, cobra.ShellCompDirectiveFilterDirs
	}

	ctx, cancel := context.WithTimeout(c.Context(), completionTimeout)
	defer cancel()
	var err error
	if f.at.Store, err = orItsStore(c, place); err != nil || f.open(ctx, new(globalFlags).options(io.Discard)) != nil {
		return nil, cobra.ShellCompDirectiveNoFileComp
	}
	state, err := f.read(ctx)
	if err != nil {
		return nil, cobra.ShellCompDirectiveNoFileComp
	}

	history, _ := state.History(ctx, completedPublications) // as above
	for _, p := range history {
		serials = append(serials, cobra.CompletionWithDesc(cmp.Or(human.When(p.Serial > 0, fmt.Sprint(p.Serial)), p.Short()), human.Time(p.Time)))
	}
	return serials, cobra.ShellCompDirectiveNoFileComp | cobra.ShellCompDirectiveKeepOrder
}

package main

import (
	"cmp"
	"errors"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"
)

// storeVariable names the store for commands that are given none.
const storeVariable = "REKINDLE_STORE"

// ownStores are the commands whose stores are not simply the cluster's. A default could name the wrong one.
var ownStores = []string{
	"rekindle etcd failover", "rekindle etcd clone", "rekindle init", "rekindle convert", "rekindle status", "rekindle support", "rekindle doctor",
}

// withAnyStore lets a command and its subcommands take their store as an argument, as --store, or from storeVariable. A cluster's
// directory stands for its store.
func withAnyStore(command *cobra.Command) *cobra.Command {
	for _, below := range command.Commands() {
		withAnyStore(below)
	}

	position := slices.Index(strings.Fields(command.Use)[1:], "STORE")
	if command.Annotations[ownSource] != "" && position > 0 {
		position--
	}
	var rewrite func(c *cobra.Command, args []string) ([]string, error)
	switch {
	case slices.Contains(ownStores, command.CommandPath()):
		return command
	case position >= 0:
		command.Flags().String("store", "", "STORE, if it is not an argument (default: $"+storeVariable+")")
		rewrite = func(c *cobra.Command, args []string) ([]string, error) { return storeToArgument(c, args, position) }
	case command.Flags().Lookup("store") != nil:
		rewrite = storeToFlag
	default:
		return command
	}

	rewrite = withDirectories(rewrite, position)
	if command.Annotations[ownSource] != "" {
		rewrite = afterSource(rewrite)
	}

	var rewritten []string
	check, run := command.Args, command.RunE
	command.Args = func(c *cobra.Command, args []string) (err error) {
		if rewritten, err = rewrite(c, args); err != nil {
			return err
		}
		return checkArguments(c, check, rewritten)
	}
	command.RunE = func(c *cobra.Command, _ []string) error { return run(c, rewritten) }
	return command
}

// withDirectories applies a rewrite after a cluster's directory has become its store.
func withDirectories(rewrite func(*cobra.Command, []string) ([]string, error), position int) func(*cobra.Command, []string) ([]string, error) {
	return func(c *cobra.Command, args []string) ([]string, error) {
		args, err := directoryToStore(c, args, position)
		if err != nil {
			return nil, err
		}
		return rewrite(c, args)
	}
}

// ownSource is the annotation of a command whose first argument may be a URL, and is not the cluster's store.
const ownSource = "source"

// afterSource applies a rewrite to all arguments but the first.
func afterSource(rewrite func(*cobra.Command, []string) ([]string, error)) func(*cobra.Command, []string) ([]string, error) {
	return func(c *cobra.Command, args []string) ([]string, error) {
		if len(args) == 0 {
			return args, nil
		}
		rest, err := rewrite(c, args[1:])
		return append(args[:1:1], rest...), err
	}
}

var errTwoStores = errors.New("the store is given twice, as an argument and with --store")

func isStore(arg string) bool { return strings.Contains(arg, "://") }

// storeToArgument inserts the store at its position, unless the arguments have one.
func storeToArgument(c *cobra.Command, args []string, position int) ([]string, error) {
	flag := c.Flag("store").Value.String()
	given := slices.ContainsFunc(args, isStore)
	if given && flag != "" {
		return nil, errTwoStores
	}

	if given || len(args) < position {
		return args, nil
	}

	store, err := orItsStore(c, cmp.Or(flag, os.Getenv(storeVariable)))
	if c.CommandPath() == "rekindle publish" && store == "" && len(args) == 1 && isClusterDirectory(args[0]) {
		store, err = storeOfDirectory(c, args[0])
	}
	if store == "" {
		return args, err
	}
	return slices.Insert(slices.Clone(args), position, store), nil
}

// storeToFlag moves a store from the arguments to --store. The files that `iam` reads come before the variable.
func storeToFlag(c *cobra.Command, args []string) ([]string, error) {
	at, flag := slices.IndexFunc(args, isStore), c.Flag("store")
	switch {
	case at >= 0 && flag.Changed:
		return nil, errTwoStores
	case at >= 0:
		return slices.Delete(slices.Clone(args), at, at+1), flag.Value.Set(args[at])
	case flag.Changed, c.Name() == "iam":
		return args, nil
	}

	store, err := orItsStore(c, os.Getenv(storeVariable))
	if err != nil {
		return nil, err
	}
	return args, flag.Value.Set(store)
}

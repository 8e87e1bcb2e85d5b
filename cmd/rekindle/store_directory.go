package main

import (
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"rekindle/agent/config"
)

// isClusterDirectory reports whether an argument is a directory with a cluster.yaml.
func isClusterDirectory(arg string) bool {
	info, err := os.Stat(configFile(arg))
	return isDirectory(arg) && err == nil && info.Mode().IsRegular()
}

// storeOfDirectory returns the store that a directory's cluster.yaml names. It also gives the command that bucket's region.
func storeOfDirectory(c *cobra.Command, dir string) (string, error) {
	layers, _, err := readLayers(c.InOrStdin(), []string{dir})
	if err != nil {
		return "", err
	}

	settings := config.Resolve(layers...) // a mistake elsewhere in the file must not keep anybody from the status
	if !isStore(settings.Readable.Store) {
		if err := settings.Problems.Err(); err != nil {
			return "", fmt.Errorf("cannot read the store of %s: %w", dir, err)
		}
		return "", fmt.Errorf("%s names no store: write `store: s3://BUCKET/PREFIX` into it, or give the command the store", configFile(dir))
	}

	if region := c.Flag("region"); region != nil && !region.Changed && strings.HasPrefix(settings.Readable.Store, "s3://") {
		err = region.Value.Set(settings.Readable.AWS.Region)
	}
	return settings.Readable.Store, err
}

// orItsStore returns the store of a cluster's directory, and any other text as it is.
func orItsStore(c *cobra.Command, place string) (string, error) {
	if !isClusterDirectory(place) {
		return place, nil
	}
	return storeOfDirectory(c, place)
}

// directoryToStore replaces a cluster's directory with its store: in --store, or as the argument at position. Any argument counts if position
// is negative, unless the command takes directories or files for themselves.
func directoryToStore(c *cobra.Command, args []string, position int) ([]string, error) {
	flag := c.Flag("store")
	if flag.Changed {
		store, err := orItsStore(c, flag.Value.String())
		if err != nil {
			return nil, err
		}
		return args, flag.Value.Set(store)
	}

	if position < 0 && !strings.Contains(c.Use, "FILE") {
		position = slices.IndexFunc(args, isClusterDirectory)
	}
	if position < 0 || position >= len(args) || slices.ContainsFunc(args, isStore) {
		return args, nil
	}
	store, err := orItsStore(c, args[position])
	return slices.Replace(slices.Clone(args), position, position+1, store), err
}

package main

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"slices"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"rekindle/agent/apply"
	"rekindle/agent/assets"
	"rekindle/agent/config"
	"rekindle/agent/node"
	"rekindle/operator/bake"
	"rekindle/operator/etcd/access"
)

type bakeFlags struct {
	roles, from, configs, keep []string
	units                      string
	at                         access.Remote
	check, dry, imports        bool
}

func bakeCommand(shared *globalFlags) *cobra.Command {
	var flags bakeFlags
	command := &cobra.Command{
		Use:   "bake",
		Short: "prepare a machine image: install the agent, prefetch assets, and clean up",
		Long: `Installs this program with its units and completions, prefetches the roles' assets from a store or mirror, and removes
files that must not be in an image. Run it last: in a Packer provisioner, or from outside with --root. Running it again
changes nothing. If SOURCE_DATE_EPOCH is set, modification times in the image are capped at that time.`,
		Example: `  rekindle bake --role master,minion --from s3://my-bucket/prod
  rekindle bake --root /mnt/image --role minion --from dir:///srv/mirror --config cluster.yaml
  rekindle bake --check`,
		RunE: func(c *cobra.Command, _ []string) error {
			if flags.check {
				return flags.runCheck(shared, c.OutOrStdout())
			}
			return flags.run(c.Context(), shared, c.InOrStdin(), c.OutOrStdout(), c.ErrOrStderr())
		},
	}
	set := command.Flags()
	set.StringSliceVar(&flags.roles, "role", nil, "prefetch the assets of these roles; one image can serve several")
	set.StringArrayVar(&flags.from, "from", nil, "source of the assets: s3://, https:// or dir://; with several, the first one with a manifest decides what is published")
	set.StringArrayVar(&flags.configs, "config", nil, "configuration file that overrides the store's cluster.yaml, for instance kubernetes.version")
	set.StringVar(&flags.units, "units", "", "directory with the agent's systemd units to install; omit it if a package installed them")
	set.StringArrayVar(&flags.keep, "keep", nil, "keep this path in the image although it looks like a leftover")
	s3Flags(set, &flags.at, "")
	set.BoolVar(&flags.imports, "import", true, "import container images into containerd; with false, or without root, the first boot does it")
	set.BoolVar(&flags.dry, "dry-run", false, "print what would change, and exit with 3 if anything would")
	set.BoolVar(&flags.check, "check", false, "only look for leftovers and missing baked files, and exit with 3 if there are any")
	return command
}

func (f *bakeFlags) runCheck(shared *globalFlags, stdout io.Writer) error {
	found, err := bake.Check(shared.root, f.keep)
	if err != nil {
		return err
	}
	for _, leftover := range found {
		fmt.Fprintln(stdout, leftover)
	}
	if len(found) > 0 {
		return exit{exitNotYet, fmt.Errorf("the image is not clean yet: %d leftovers (`rekindle bake` removes them)", len(found))}
	}
	fmt.Fprintln(stdout, "ok")
	return nil
}

func (f *bakeFlags) run(ctx context.Context, shared *globalFlags, stdin io.Reader, stdout, stderr io.Writer) error {
	options := bake.Options{Root: shared.root, Version: version, Roles: f.roles, Keep: f.keep,
		Import: f.imports, Dry: f.dry, Logger: shared.logger(stderr)}
	if (len(f.roles) > 0) != (len(f.from) > 0) {
		return incomplete("--role and --from go together: give both to prefetch assets, or neither to only install and clean")
	}
	if info, err := os.Stat(shared.root); err != nil || !info.IsDir() {
		return exit{exitUsage, fmt.Errorf("--root %s: not a directory", shared.root)}
	}
	var err error
	if options.Time, err = sourceDate(os.Getenv("SOURCE_DATE_EPOCH")); err != nil {
		return exit{exitUsage, err}
	}
	if options.Files, err = f.files(); err != nil {
		return err
	}
	if len(f.roles) > 0 {
		if err := f.plan(ctx, shared, stdin, &options); err != nil {
			return err
		}
	}
	done, err := bake.Bake(ctx, options)
	for _, text := range done.Warnings {
		fmt.Fprintln(stderr, "rekindle: warning:", text)
	}
	printChanges(stdout, done.Changes, "nothing to change")
	if err == nil && f.dry && len(done.Changes) > 0 {
		return exit{code: exitNotYet}
	}
	return err
}

// sourceDate parses the timestamp for reproducible builds: https://reproducible-builds.org/specs/source-date-epoch/
func sourceDate(seconds string) (time.Time, error) {
	if seconds == "" {
		return time.Time{}, nil
	}
	n, err := strconv.ParseInt(seconds, 10, 64)
	if err != nil || n < 0 {
		return time.Time{}, fmt.Errorf("SOURCE_DATE_EPOCH=%q: not seconds since 1970", seconds)
	}
	return time.Unix(n, 0).UTC(), nil
}

// files returns the files to install: this program, its units and its completions.
func (f *bakeFlags) files() ([]apply.File, error) {
	program, err := os.Executable()
	if err != nil {
		return nil, err
	}
	if f.units != "" {
		if info, err := os.Stat(f.units); err != nil || !info.IsDir() {
			return nil, exit{exitUsage, fmt.Errorf("--units %s: not a directory", f.units)}
		}
	}
	scripts, err := completions()
	if err != nil {
		return nil, err
	}
	units, err := directoryOf("--units", f.units)
	if err != nil {
		return nil, err
	}
	return bake.Install(program, units, scripts)
}

// completions returns the shell completion scripts, keyed by install path.
func completions() (map[string][]byte, error) {
	command := root(io.Discard, io.Discard)
	var bash, zsh, fish bytes.Buffer
	err := errors.Join(command.GenBashCompletionV2(&bash, true), command.GenZshCompletion(&zsh), command.GenFishCompletion(&fish, true))
	return map[string][]byte{
		"/usr/local/share/bash-completion/completions/rekindle":    bash.Bytes(),
		"/usr/local/share/zsh/site-functions/_rekindle":            zsh.Bytes(),
		"/usr/local/share/fish/vendor_completions.d/rekindle.fish": fish.Bytes(),
	}, err
}

// plan opens the store with the image's cache, and determines which assets the roles need.
func (f *bakeFlags) plan(ctx context.Context, shared *globalFlags, stdin io.Reader, options *bake.Options) error {
	image, err := bake.Layers(shared.root)
	if err != nil {
		return err
	}
	own, problems, err := readLayers(stdin, f.configs)
	if err == nil {
		err = problems.Err()
	}
	if err != nil {
		return exit{exitUsage, err}
	}
	cfg, problems := config.Load(slices.Concat(image, own)...)
	if err := problems.Err(); err != nil {
		return exit{exitUsage, err}
	}
	if options.Objects, err = f.open(ctx, shared, cfg, options); err != nil {
		return err
	}
	options.Plans, err = bake.Plans(ctx, options.Objects, f.roles, image, own)
	return err
}

func (f *bakeFlags) open(ctx context.Context, shared *globalFlags, cfg *config.Config, options *bake.Options) (*assets.Store, error) {
	at := f.at
	at.Region, at.PathStyle = cmp.Or(at.Region, cfg.AWS.Region), at.PathStyle || cfg.AWS.PathStyle
	where := at.AWS(access.Options{Version: version, Logger: options.Logger})
	if where.Endpoints == nil {
		where.Endpoints = cfg.AWS.Endpoints
	}
	newS3, err := s3For(ctx, where, f.from...)
	if err != nil {
		return nil, err
	}
	var sources []assets.Source
	for _, place := range f.from {
		source, err := assets.ParseSource(place, newS3, &http.Client{})
		if err != nil {
			return nil, exit{exitUsage, err}
		}
		sources = append(sources, source)
	}
	return assets.Open(ctx, assets.Options{Sources: sources, CacheDir: shared.path(node.CacheDir), PublicKey: cfg.Assets.PublicKey,
		Parallel: cfg.Assets.Parallel, ReadTimeout: cfg.Assets.ReadTimeout, Logger: options.Logger})
}

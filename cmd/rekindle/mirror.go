package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"rekindle/agent/config"
	"rekindle/internal/human"
	"rekindle/operator/directory"
	"rekindle/operator/mirror"
)

type mirrorFlags struct {
	mirror.Options
	config []string
	dryRun bool
	format output
}

func mirrorCommand() *cobra.Command {
	var flags mirrorFlags
	command := &cobra.Command{
		Use:   "mirror DIR",
		Short: "gather the programs and images that a cluster needs, for publish",
		Long: `Reads cluster.yaml, roles/ and addons/ in DIR, downloads the programs and container images that the nodes will ask for,
and lays them out in DIR for "rekindle publish". Run it where the internet can be reached. It uses the proxies in
HTTPS_PROXY and NO_PROXY, and the credentials of "docker login".

An interrupted run can be resumed. DIR/mirror.lock pins the downloaded versions and checksums for later runs. Keep that
file in version control. Partial downloads are in DIR/.mirror.

It looks everything up first. If anything is unavailable, it lists that, downloads nothing, and exits with 1, also with
--dry-run. It names the images that it cannot find by itself.

A chart that an add-on's helm.yaml names is downloaded first, into that add-on's directory. Commit it.

A program that you put into DIR stays, unless mirror.lock has an entry for its path. When kubernetes.version changes,
the old version's files stay too, because nodes need them until the upgrade is over.

registry.k8s.io has only some versions of etcd. For another one it takes the image from gcr.io/etcd-development/etcd,
under the name that nodes expect. Nodes that pull their images themselves then need etcd.image.

--use takes versions of containerd, runc, cni-plugins, cri-tools and ecr-credential-provider. The runc binary contains
libseccomp (LGPL-2.1), whose source is published with each release of runc.

A path in the URL of --mirror is put before file paths and repository names. The mirror may ask for a token or a login.
Without --trust-mirrors, checksums come from the original hosts, so a mirror cannot change a file.

A proxy has to allow dl.k8s.io, cdn.dl.k8s.io, github.com, release-assets.githubusercontent.com, artifacts.k8s.io, and
registry.k8s.io with the hosts that it redirects to, which may change.`,
		Example: `  rekindle mirror prod --dry-run
  rekindle mirror prod --arch amd64,arm64
  rekindle mirror prod --mirror dl.k8s.io=https://files.m.daocloud.io/dl.k8s.io --mirror registry.k8s.io=https://k8s.m.daocloud.io`,
		Args: cobra.ExactArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			flags.Dir = args[0]
			return flags.run(c.Context(), c.InOrStdin(), c.OutOrStdout(), c.ErrOrStderr())
		},
	}
	set := command.Flags()
	set.StringSliceVar(&flags.Arches, "arch", nil, "architectures of the nodes: amd64, arm64 (default: those of earlier runs, or amd64)")
	set.StringVar(&flags.Region, "region", "", "the nodes' region, for templates that name images (default: that of earlier runs, or aws.region)")
	set.StringVar(&flags.Account, "account", "", "the nodes' AWS account, for templates that name images (default: that of earlier runs)")
	set.StringSliceVar(&flags.Roles, "role", nil, "gather for these roles only (default: all)")
	set.StringArrayVar(&flags.config, "config", nil, "file that overrides cluster.yaml, such as user-data; repeatable")
	set.BoolVar(&flags.dryRun, "dry-run", false, "download nothing; print each file's URL, size, checksum and availability")
	flags.format.add(command)
	set.BoolVar(&flags.NoImages, "no-images", false, "leave container images out: nodes pull them from registries")
	set.StringToStringVar(&flags.Use, "use", nil, "versions of programs, such as containerd=2.4.5 (default: those in mirror.lock, then those that rekindle is tested with)")
	set.BoolVar(&flags.Update, "update", false, "look up versions and checksums again instead of taking them from mirror.lock")
	set.BoolVar(&flags.Prune, "prune", false, "remove what earlier runs gathered and this configuration does not need")
	downloadFlags(set, &flags.Options)
	return command
}

// downloadFlags registers the flags that say how registries and file servers are reached.
func downloadFlags(set *pflag.FlagSet, o *mirror.Options) {
	set.StringToStringVar(&o.Mirrors, "mirror", nil, "HOST=URL: download HOST's files and images from the mirror at URL")
	set.BoolVar(&o.TrustMirrors, "trust-mirrors", false, "take checksums from the mirrors, too, instead of the original hosts")
	set.StringVar(&o.CAFile, "ca-file", "", "file with additional CA certificates, such as a proxy's")
	set.IntVar(&o.Parallel, "parallel", 4, "number of parallel downloads")
}

func (f *mirrorFlags) run(ctx context.Context, stdin io.Reader, stdout, stderr io.Writer) error {
	if err := f.check(); err != nil {
		return exit{exitUsage, err}
	}
	layers, problems, err := readLayers(stdin, f.config)
	if err = cmp.Or(err, problems.Err()); err != nil {
		return exit{exitUsage, err}
	}

	fresh, err := f.pass(ctx, layers, stdout, stderr)
	if err != nil || !f.OnlyCharts {
		return err
	}
	if f.dryRun {
		fmt.Fprintln(stderr, "only the charts are listed: their images are not known until they are here")
		return nil
	}
	fmt.Fprintf(stderr, "downloaded %s\n", human.Count(fresh, "chart", "charts"))
	_, err = f.pass(ctx, layers, stdout, stderr)
	return err
}

// pass gathers the charts if one is missing, and otherwise everything. It returns how many files were new.
func (f *mirrorFlags) pass(ctx context.Context, layers []config.Layer, stdout, stderr io.Writer) (fresh int, err error) {
	d, err := directory.Read(ctx, f.Dir, directory.Options{UserData: directory.UserData{Overrides: layers}})
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, d.Close()) }()
	f.Content, f.Charts = d.Content, d.Charts
	hasCharts := f.OnlyCharts // from the first pass
	f.OnlyCharts = !hasCharts && f.LacksCharts()
	if d.Unrendered && !f.OnlyCharts {
		return 0, exit{exitUsage, d.Problems.Err()}
	}

	bar := newProgressBar(stderr)
	bar.lines = stderr
	f.Progress = bar.show
	m, err := mirror.New(f.Options)
	if err != nil {
		return 0, exit{exitUsage, err}
	}
	fmt.Fprintf(stderr, "looking up %s\n", human.Count(len(m.Items()), "file", "files"))
	err = m.LookUp(ctx)
	unavailable := errors.Is(err, mirror.ErrUnavailable)
	switch {
	case f.dryRun && unavailable: // the list shows each error next to its item
		return 0, errors.Join(f.list(stdout, m), mirror.ErrUnavailable)
	case f.dryRun && err == nil:
		return 0, f.list(stdout, m)
	case err != nil && hasCharts:
		return 0, fmt.Errorf("%w\nnothing but the charts was downloaded", err)
	case err != nil:
		return 0, fmt.Errorf("%w\nnothing was downloaded", err)
	}

	start, items := time.Now(), m.Items()
	err = m.Gather(ctx)
	bar.end()
	if err != nil {
		return 0, fmt.Errorf("%w\nwhat was downloaded is kept: run it again to go on", err)
	}
	if !f.OnlyCharts {
		f.report(stdout, m, items, time.Since(start))
	}
	return countFresh(items), nil
}

func countFresh(items []mirror.Item) (fresh int) {
	for _, i := range items {
		if !i.Here {
			fresh++
		}
	}
	return fresh
}

func (f *mirrorFlags) check() error {
	name := filepath.Join(f.Dir, "cluster.yaml")
	if _, err := os.Stat(name); errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("%s is missing. It defines what to download; run `rekindle init`, or start with these lines:\n\n"+
			"cluster: prod\nkubernetes: {version: 1.37.3}\njoin: {iamRoles: [prod-minion]}", name)
	}
	if err := checkArches(f.Arches); err != nil {
		return err
	}
	if f.Region != "" && !regexp.MustCompile(`^[a-z]+(-[a-z]+)+-[0-9]+$`).MatchString(f.Region) {
		return fmt.Errorf("--region %s: write it like cn-northwest-1", f.Region)
	}
	if f.Account != "" && !regexp.MustCompile(`^[0-9]{12}$`).MatchString(f.Account) {
		return fmt.Errorf("--account %s: write its twelve digits", f.Account)
	}
	if f.format.forPrograms() && !f.dryRun {
		return fmt.Errorf("--format %s: give --dry-run too", f.format)
	}
	if f.Parallel < 1 {
		return fmt.Errorf("--parallel %d: write at least 1", f.Parallel)
	}
	return nil
}

// list prints the state and source of every item.
func (f *mirrorFlags) list(out io.Writer, m *mirror.Mirror) error {
	items := m.Items()
	if f.format.forPrograms() {
		return f.format.writeUnescaped(out, items)
	}
	for _, i := range items {
		state := "to download"
		if i.Here {
			state = "here"
		}
		if i.Error != "" {
			fmt.Fprintf(out, "%s\n  NOT AVAILABLE: %s\n", human.OneLine(i.Path), strings.ReplaceAll(human.Message(i.Error), "\n", "\n  "))
			continue
		}
		fmt.Fprintf(out, "%s\n  %s, %s, %s\n  from %s\n", human.OneLine(i.Path), state, sizeOf(i), i.Digest, human.OneLine(i.From))
	}
	printNotices(out, m)
	fmt.Fprintf(out, "%d files, %s to download\n", len(items), human.Bytes(mirror.Bytes(items)))
	return nil
}

func sizeOf(i mirror.Item) string {
	if i.Size <= 0 {
		return "size unknown"
	}
	return human.Bytes(i.Size)
}

func printNotices(out io.Writer, m *mirror.Mirror) {
	for _, text := range m.Notices {
		fmt.Fprintln(out, "note:", human.OneLine(text))
	}
}

// report prints a summary and the next step.
func (f *mirrorFlags) report(out io.Writer, m *mirror.Mirror, before []mirror.Item, took time.Duration) {
	printNotices(out, m)
	if old := m.Obsolete(); len(old) > 0 {
		fmt.Fprintf(out, "note: %d files of earlier runs are not needed any more, such as %s: once no node runs those versions, remove them with --prune\n", len(old), old[0])
	}
	state := "complete"
	if m.NotGathered > 0 {
		state = "gathered, apart from " + human.Count(m.NotGathered, "image", "images") + " in the notes,"
	}
	fmt.Fprintf(out, "%s: %s for Kubernetes %s on %s: %d files, of which %d were new (%s) in %s\n", f.Dir, state, m.Config.Kubernetes.Version,
		strings.Join(m.Arches, " and "), len(before), countFresh(before), human.Bytes(mirror.Bytes(before)), human.Duration(took))
	store := m.Config.Store
	if !strings.HasPrefix(store, "s3://") && !strings.HasPrefix(store, "dir://") {
		store = "s3://BUCKET/PREFIX"
	}
	fmt.Fprintf(out, "next: %s\n", human.Command("publish", f.Dir, store))
}

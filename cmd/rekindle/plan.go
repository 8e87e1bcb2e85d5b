package main

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"sigs.k8s.io/yaml"

	"rekindle/agent/assets"
	"rekindle/agent/facts"
	"rekindle/agent/node"
	"rekindle/agent/plan"
	"rekindle/internal/human"
	"rekindle/operator/directory"
	"rekindle/operator/directory/offline"
)

type planFlags struct {
	userDataFlags
	node, role, roles, manifest, factsTo string
	dir, diff, pool                      string
	units                                string
	format                               output
}

// onNode is the value of a --diff without a file.
const onNode = "this node"

func planCommand(shared *globalFlags) *cobra.Command {
	var flags planFlags
	command := &cobra.Command{
		Use:   "plan [DIR]",
		Short: "print the node's plan, or what applying it would change",
		Long: `Prints what the node must look like, as YAML. With DIR, it plans an example node that boots from that directory. On a
machine without /etc/rekindle, --config can take the directory's place. Otherwise it plans this node, and ignores
--config, --role, --roles and --manifest unless --facts is given.

With --diff, it exits with 3 if something differs.`,
		Example: `  rekindle plan                                                    # on a node: its plan
  rekindle plan --diff                                             # on a node: what an apply would change
  rekindle plan prod --role master                                 # on a laptop, for an example node
  rekindle plan --config cluster.yaml --facts facts.json           # on a laptop, for a real one
  rekindle plan --config new.yaml --facts facts.json --diff=old-plan.yaml`,
		Args: cobra.MaximumNArgs(2),
		RunE: func(c *cobra.Command, args []string) error {
			if err := flags.takeArguments(args); err != nil {
				return withExample(c, err)
			}
			return flags.run(c.Context(), shared, c.InOrStdin(), c.OutOrStdout(), c.ErrOrStderr())
		},
	}
	set := command.Flags()
	set.StringArrayVar(&flags.configs, "config", nil, "user-data or cluster.yaml; if repeated, later files override earlier ones")
	set.StringVar(&flags.node, "facts", "", "`file` with the output of \"rekindle facts\" (default: this node, or an example if files are given)")
	set.StringVar(&flags.role, "role", "", "role to use instead of the one in the instance's tags")
	set.StringVar(&flags.pool, "pool", "", "for a DIR: the node's pool")
	set.StringVar(&flags.roles, "roles", "", "overlay directory, laid out like roles/ in the store")
	set.StringVar(&flags.manifest, "manifest", "", "the store's manifest.json, for digests")
	set.StringVar(&flags.factsTo, "facts-out", "", "when it plans this node: also write the facts to this file")
	set.StringVar(&flags.units, "units", "", "how units are run: systemd or process (default: systemd if it is PID 1)")
	set.StringVar(&flags.diff, "diff", "", "compare with a printed plan, or with this node if no file is given")
	set.Lookup("diff").NoOptDefVal = onNode
	flags.addGroups(set)
	flags.format.offer(command, "yaml", "json")
	return command
}

// takeArguments accepts a directory, and the file of `--diff FILE`, which the flag's optional value leaves as an argument.
func (f *planFlags) takeArguments(args []string) error {
	for _, arg := range args {
		switch {
		case f.dir == "" && isDirectory(arg):
			f.dir = arg
		case f.diff == onNode:
			f.diff = arg
		default:
			return fmt.Errorf("%s is not a directory", arg)
		}
	}
	if f.pool != "" && f.dir == "" {
		return errors.New("--pool needs the cluster's directory")
	}
	return nil
}

func (f *planFlags) run(ctx context.Context, shared *globalFlags, stdin io.Reader, stdout, stderr io.Writer) error {
	if f.node == "" && f.dir == "" && (len(f.configs) == 0 || isDirectory(shared.path(node.ConfigDir))) {
		if len(f.configs) > 0 || f.role+f.roles+f.manifest != "" {
			fmt.Fprintln(stderr, "warning: --config, --role, --roles and --manifest are ignored without --facts; `rekindle facts` prints this node's")
		}
		return f.onThisNode(ctx, shared, stdout, stderr)
	}
	if f.diff == onNode {
		return exit{exitUsage, fmt.Errorf("--diff without a file compares with this node, so it cannot be used with --facts or other files: give --diff=PLAN")}
	}
	if f.factsTo != "" {
		fmt.Fprintln(stderr, "warning: --facts-out writes nothing here: run `rekindle facts` on a node to get its facts")
	}
	want, err := f.offline(ctx, stdin, stderr)
	if err != nil {
		return err
	}
	return f.show(stdout, want)
}

// offline makes a plan from files alone.
func (f *planFlags) offline(ctx context.Context, stdin io.Reader, stderr io.Writer) (_ *plan.Plan, err error) {
	in := offline.Files{Facts: offline.Example(), Role: f.role}
	if f.node != "" {
		in.Facts = facts.Facts{}
		if err := readJSON(f.node, &in.Facts); err != nil {
			return nil, exit{exitUsage, err}
		}
	}
	if f.dir != "" {
		return f.ofDirectory(ctx, stdin, stderr, in.Facts)
	}

	if in.Layers, in.Problems, err = readLayers(stdin, f.configs); err != nil {
		return nil, exit{exitUsage, err}
	}
	if f.manifest != "" {
		data, err := os.ReadFile(f.manifest)
		if err != nil {
			return nil, exit{exitUsage, err}
		}
		if in.Manifest, err = assets.ParseManifest(data); err != nil {
			return nil, exit{exitUsage, fmt.Errorf("%s: %w", f.manifest, err)}
		}
	}
	if in.Overlay, err = directoryOf("--roles", f.roles); err != nil {
		return nil, err
	}

	var want *plan.Plan
	if f.node == "" {
		_, want, err = in.Draft()
	} else {
		want, err = in.Plan()
	}
	return want, planError(err)
}

// ofDirectory makes the plan of a node that boots from the directory. It need not have its programs yet.
func (f *planFlags) ofDirectory(ctx context.Context, stdin io.Reader, stderr io.Writer, observed facts.Facts) (_ *plan.Plan, err error) {
	d, err := f.readDirectory(ctx, stdin, f.dir, "")
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, d.Close()) }()
	if f.node != "" {
		d.Facts = &observed
	}

	if err := d.Config("", "").Problems.Err(); err != nil && f.pool != "" {
		return nil, planError(err)
	}
	if at := slices.IndexFunc(d.Groups, func(g directory.Group) bool { return g.Pool == f.pool }); at >= 0 && f.role == "" && f.pool != "" {
		f.role = d.Groups[at].Role
	}
	if pools := d.Config("", "").Sections.Pools; !d.HasNodes(directory.Kind{Role: f.role, Pool: f.pool}) {
		if len(d.Groups) > 0 {
			return nil, planError(fmt.Errorf("%s has no group with --role %q and --pool %q: name one of its groups", f.groups, f.role, f.pool))
		}
		return nil, planError(fmt.Errorf("--pool %s: the pools in %s are: %s", f.pool, f.dir, cmp.Or(strings.Join(pools, ", "), "none")))
	}
	in, err := d.Input(directory.Kind{Role: f.role, Pool: f.pool, Arch: observed.Machine.Arch})
	if err != nil {
		return nil, planError(err)
	}
	if d.Config(f.role, f.pool).Readable.Kubernetes.Version == "" {
		fmt.Fprintf(stderr, "warning: kubernetes.version is not set, so this plan assumes %s (set it, or give the user-data with --config)\n",
			in.Config.Kubernetes.Version)
	}
	if len(d.Below("kubernetes")) == 0 {
		in.Manifest = nil
	}
	want, err := plan.Make(in)
	return want, planError(err)
}

// planError makes an error a mistake in the files. It says how to name the role, since no tags do that here.
func planError(err error) error {
	switch {
	case err == nil:
		return nil
	case strings.Contains(err.Error(), "role: not set by any layer"):
		err = fmt.Errorf("%w; or give --role", err)
	}
	return exit{exitUsage, err}
}

func (f *planFlags) print(stdout io.Writer, want *plan.Plan) error {
	if f.format != "json" {
		return plan.Print(stdout, want)
	}

	var text bytes.Buffer
	if err := plan.Print(&text, want); err != nil {
		return err
	}
	data, err := yaml.YAMLToJSON(text.Bytes())
	if err != nil {
		return err
	}
	return f.format.writeUnescaped(stdout, json.RawMessage(data))
}

// show prints a plan, or how it differs from an older one.
func (f *planFlags) show(stdout io.Writer, want *plan.Plan) error {
	if f.diff == "" {
		return f.print(stdout, want)
	}
	if f.format == "json" {
		return exit{exitUsage, errors.New("the difference between two plans is text: leave out --format, or run `rekindle diff -o json`")}
	}
	file, err := os.Open(f.diff)
	if err != nil {
		return exit{exitUsage, err}
	}
	defer file.Close()
	old, err := plan.Read(file)
	if err != nil {
		return exit{exitUsage, fmt.Errorf("%s: %w", f.diff, err)}
	}
	differs, err := plan.Diff(stdout, old, want, human.Colors(stdout))
	if err == nil && differs {
		return exit{code: exitNotYet}
	}
	return err
}

package main

import (
	"context"
	"fmt"
	"io"
	"os"

	"github.com/spf13/cobra"

	"rekindle/agent"
	"rekindle/agent/assets"
	"rekindle/agent/offline"
	"rekindle/agent/plan"
)

type planFlags struct {
	configs                              []string
	node, role, roles, manifest, factsTo string
	diff                                 string
	units                                string
}

// onNode is the value of a --diff without a file.
const onNode = "this node"

func planCommand(shared *globalFlags) *cobra.Command {
	var flags planFlags
	command := &cobra.Command{
		Use:   "plan",
		Short: "print the node's plan, or what applying it would change",
		Example: `  rekindle plan                                                    # on a node: its plan
  rekindle plan --diff                                             # on a node: what an apply would change
  rekindle plan --config cluster.yaml --facts facts.json           # on a laptop
  rekindle plan --config new.yaml --facts facts.json --diff=old-plan.yaml`,
		RunE: func(c *cobra.Command, _ []string) error {
			return flags.run(c.Context(), shared, c.InOrStdin(), c.OutOrStdout(), c.ErrOrStderr())
		},
	}
	set := command.Flags()
	set.StringArrayVar(&flags.configs, "config", nil, "user-data or cluster.yaml; if repeated, later files override earlier ones")
	set.StringVar(&flags.node, "facts", "", "`file` with the output of \"rekindle facts\" (default: the facts of this node)")
	set.StringVar(&flags.role, "role", "", "role to use instead of the one in the instance's tags")
	set.StringVar(&flags.roles, "roles", "", "overlay directory, laid out like roles/ in the store")
	set.StringVar(&flags.manifest, "manifest", "", "the store's manifest.json, for digests")
	set.StringVar(&flags.factsTo, "facts-out", "", "write the facts that the plan was made from to this file")
	set.StringVar(&flags.units, "units", "", "systemd or process (default: systemd if it is PID 1)")
	set.StringVar(&flags.diff, "diff", "", "compare with a printed plan, or with this node if no file is given")
	set.Lookup("diff").NoOptDefVal = onNode
	return command
}

func (f *planFlags) run(ctx context.Context, shared *globalFlags, stdin io.Reader, stdout, stderr io.Writer) error {
	if f.node == "" {
		if len(f.configs) > 0 || f.role+f.roles+f.manifest != "" {
			fmt.Fprintln(stderr, "warning: --config, --role, --roles and --manifest are ignored without --facts; `rekindle facts` prints this node's")
		}
		return f.onThisNode(ctx, shared, stdout, stderr)
	}
	if f.diff == onNode {
		return exit{exitUsage, fmt.Errorf("--diff without a file compares with this node, so it cannot be used with --facts: give --diff=PLAN")}
	}
	want, err := f.offline(stdin)
	if err != nil {
		return err
	}
	return f.show(stdout, want)
}

// offline makes a plan from files alone.
func (f *planFlags) offline(stdin io.Reader) (*plan.Plan, error) {
	var in offline.Files
	if err := readJSON(f.node, &in.Facts); err != nil {
		return nil, exit{exitUsage, err}
	}
	var err error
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
	in.Role, in.Overlay = f.role, directory(f.roles)
	want, err := in.Plan()
	if err != nil {
		return nil, exit{exitUsage, err}
	}
	return want, nil
}

// onThisNode queries IMDS and the store as a boot does, but changes nothing.
func (f *planFlags) onThisNode(ctx context.Context, shared *globalFlags, stdout, stderr io.Writer) error {
	options := shared.options(stderr)
	closeUnits, err := openUnits(&options, f.units)
	if err != nil {
		return err
	}
	defer closeUnits()
	inspected, err := agent.InspectNewest(ctx, options)
	if err != nil {
		return err
	}
	if f.factsTo != "" {
		if err := writeJSON(f.factsTo, inspected.Facts); err != nil {
			return err
		}
	}
	if f.diff != onNode {
		return f.show(stdout, inspected.Want)
	}
	report, err := inspected.Engine.Preview(ctx, inspected.Want)
	if err != nil {
		return err
	}
	printChanges(stdout, report.Changes, "nothing would change")
	if !report.Empty() {
		return exit{code: exitNotYet}
	}
	return nil
}

// show prints a plan, or how it differs from an older one.
func (f *planFlags) show(stdout io.Writer, want *plan.Plan) error {
	if f.diff == "" {
		return plan.Print(stdout, want)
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
	color, _ := terminal(stdout)
	differs, err := plan.Diff(stdout, old, want, color)
	if err == nil && differs {
		return exit{code: exitNotYet}
	}
	return err
}

package main

import (
	"context"
	"io"

	"rekindle/agent/apply"
	"rekindle/agent/load"
	"rekindle/agent/node"
)

// onThisNode queries IMDS and the store as a boot does, but changes nothing.
func (f *planFlags) onThisNode(ctx context.Context, shared *globalFlags, stdout, stderr io.Writer) error {
	options := shared.agentOptions(stderr)
	closeUnits, err := openUnits(&options, f.units)
	if err != nil {
		return err
	}
	defer closeUnits()
	loader := load.ReadOnly(node.New(options.Root, options.Version, options.Units, options.Logger, false))
	inspected, err := loader.InspectNewest(ctx)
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
	if f.format != "json" {
		printChanges(stdout, report.Changes, "nothing would change")
	} else if err := printJSON(stdout, append([]apply.Change{}, report.Changes...)); err != nil {
		return err
	}
	if !report.Empty() {
		return exit{code: exitNotYet}
	}
	return nil
}

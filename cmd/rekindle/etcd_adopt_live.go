package main

import (
	"context"
	"errors"
	"fmt"

	"rekindle/agent/etcd"
	"rekindle/agent/etcd/admin"
	"rekindle/operator/move"
)

// liveFlags are the flags of `etcd adopt --live`.
type liveFlags struct {
	moveFlags
	endpoint string
	force    bool
}

func (f *liveFlags) check(flags *etcdFlags) error {
	switch {
	case f.endpoint == "" && (f.force || len(f.configs) > 0):
		return exit{exitUsage, errors.New("--force and --config need --live")}
	case f.endpoint != "" && flags.at.Store == "":
		return exit{exitUsage, errors.New("--live needs a store: give --store s3://BUCKET/PREFIX")}
	case f.endpoint != "" && flags.name != "main":
		return exit{exitUsage, errors.New("--live joins only the main etcd: events start empty")}
	}
	return nil
}

func (f *liveFlags) adopt(flags *etcdFlags, yes bool) error {
	c := flags.command
	f.at = flags.at
	m, err := f.open(c, f.at.Store)
	if err != nil {
		return err
	}

	ctx, cancel := context.WithTimeout(c.Context(), moveTimeout)
	defer cancel()
	members, err := m.etcd.Discover(ctx, f.endpoint)
	if err != nil {
		return err
	}
	record, err := m.state.AdoptLiving(members)
	if err != nil {
		return err
	}

	out := c.OutOrStdout()
	for _, member := range members {
		fmt.Fprintf(out, "old member %s at %s, peer URL %s\n", member.Name, member.Address, member.PeerURL)
	}
	if begins := !m.Record.HasForeign() || m.Record.Move != ""; begins {
		if err := object(c, m.againstAdopting(ctx, flags, members), f.force); err != nil {
			return err
		}
	}
	fmt.Fprintln(out, "Masters will join this etcd one at a time, and back it up. They remove no old member until you retire it.")
	if err := confirm(yes, "yes", out); err != nil {
		return err
	}

	if err := admin.RecordArrival(c.Context(), m.operator.Store); err != nil {
		return err
	}
	if err := m.operator.Write(c.Context(), m.state, record); err != nil {
		return fmt.Errorf("the lineage: %w: run this again", err)
	}
	fmt.Fprintf(out, "written: %s\nLaunch the masters, and follow them with `rekindle move status`.\n", admin.Title(record))
	return nil
}

// againstAdopting compares the two control planes, and prints the result.
func (m *moveContext) againstAdopting(ctx context.Context, flags *etcdFlags, members []etcd.Member) []admin.Objection {
	m.Cluster, m.Unreachable = move.Observe(ctx, m.etcd, members, m.Ours)
	if m.Unreachable != nil {
		return []admin.Objection{{Why: "the old control plane cannot be compared with the new one: " + m.Unreachable.Error(),
			Remedy: "run this where the old API servers can be reached"}}
	}

	report := move.Assess(m.Facts)
	if report.Comparison == nil {
		return []admin.Objection{{Why: "the store lacks the cluster's keys or a publication", Remedy: "follow `rekindle move status`"}}
	}
	report.Comparison.Print(flags.command.OutOrStdout())
	if report.Comparison.Blocked() {
		return []admin.Objection{{Why: "the new masters would differ from the old ones", Remedy: "correct what is marked BLOCKS, and publish again"}}
	}
	return nil
}

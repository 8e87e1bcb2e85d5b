package main

import (
	"context"
	"errors"
	"fmt"

	"rekindle/operator/etcd/admin"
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
		m.Cluster, m.Unreachable = move.Observe(ctx, m.etcd, members, m.Ours)
		if err := object(c, move.AgainstAdopting(m.Facts, out), f.force); err != nil {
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

package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"rekindle/agent/etcd"
	"rekindle/operator/move"
)

func moveRetireCommand(flags *moveFlags) *cobra.Command {
	var yes, force bool
	command := &cobra.Command{
		Use:   "retire STORE MEMBER",
		Short: "remove an old master's member from etcd",
		Long: `Masters never remove a member of the old masters by themselves. Stop the old master's API server first, and its etcd only
afterwards. Retiring the last one closes the way back.`,
		Example: "  rekindle move retire s3://my-bucket/prod etcd-a",
		Args:    cobra.ExactArgs(2),
		RunE: func(c *cobra.Command, args []string) error {
			m, err := flags.open(c, args[0])
			if err != nil {
				return err
			}
			return m.retire(c, args[1], yes, force)
		},
	}
	command.Flags().BoolVar(&yes, "yes", false, "do not ask for confirmation")
	command.Flags().BoolVar(&force, "force", false, "go on despite the printed objections, such as a running API server or a missing backup")
	return command
}

func (m *moveContext) retire(c *cobra.Command, name string, yes, force bool) error {
	var old []etcd.Member
	if m.Record != nil {
		old = slices.DeleteFunc(slices.Clone(m.Record.Members), etcd.Member.IsOurs)
	}
	at := slices.IndexFunc(old, func(member etcd.Member) bool { return member.Name == name })
	if at < 0 {
		return exit{exitUsage, fmt.Errorf("%q is not among the members of the old masters: %s", name, etcd.Names(old))}
	}

	surveying, cancel := context.WithTimeout(c.Context(), moveTimeout)
	defer cancel()
	survey, err := m.etcd.Survey(surveying, m.Record, m.Ours.Prefix())
	if err != nil {
		return fmt.Errorf("%w; without a quorum, see `rekindle etcd recover`", err)
	}
	m.observe(c.Context(), "")
	if err := object(c, survey.AgainstRetiring(m.Facts, old[at]), force); err != nil {
		return err
	}

	out := c.OutOrStdout()
	fmt.Fprintf(out, "%s (%s) leaves etcd for good. Its data stays on its disk, but cannot join again.\n", name, old[at].Address)
	if len(old) == 1 {
		fmt.Fprintln(out, "It is the last old member, so this closes the way back.")
	}
	if err := confirm(yes, name, out); err != nil {
		return err
	}

	changing, cancel := context.WithTimeout(c.Context(), moveTimeout)
	defer cancel()
	if err := m.etcd.Reconciler(m.operator.Store, m.logger).Retire(changing, m.operator.Cluster, name); err != nil {
		return fmt.Errorf("%w; see `rekindle etcd members`, and run this again", err)
	}
	fmt.Fprintf(out, "retired: %s. Now %s.\n", name, m.Cluster.AfterRetiring(len(old)))
	return nil
}

func moveBackCommand(flags *moveFlags) *cobra.Command {
	var yes, force bool
	command := &cobra.Command{
		Use:   "back STORE",
		Short: "give the cluster back to its old masters, without loss",
		Long: `Removes the new masters' members from etcd, one at a time, and keeps masters from joining again. Drain the new nodes and take the
new masters out of the load balancer first. Terminate them only afterwards, or etcd loses its quorum.`,
		Example: "  rekindle move back s3://my-bucket/prod",
		Args:    cobra.ExactArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			m, err := flags.open(c, args[0])
			if err != nil {
				return err
			}
			return m.goBack(c, yes, force)
		},
	}
	command.Flags().BoolVar(&yes, "yes", false, "do not ask for confirmation")
	command.Flags().BoolVar(&force, "force", false, "go on despite the printed objections, such as an old cluster that does not answer")
	return command
}

func (m *moveContext) goBack(c *cobra.Command, yes, force bool) error {
	switch {
	case m.Record == nil:
		return errors.New("the store has adopted no cluster, so there is nothing to undo")
	case !m.Record.CanGoBack():
		return fmt.Errorf("%w: see docs/guides/move-in.md for a restore with the old tool", etcd.ErrNoWayBack)
	}

	surveying, cancel := context.WithTimeout(c.Context(), moveTimeout)
	defer cancel()
	survey, err := m.etcd.Survey(surveying, m.Record, m.Ours.Prefix())
	objections, answers := survey.AgainstGoingBack(m.Record), err == nil
	if !answers {
		objections, err = move.AgainstAbandoning(m.Facts, err)
	}
	if err != nil {
		return err
	}
	if err := object(c, objections, force); err != nil {
		return err
	}

	out := c.OutOrStdout()
	ours := slices.DeleteFunc(slices.Clone(m.Record.Members), func(member etcd.Member) bool { return !member.IsOurs() })
	old := slices.DeleteFunc(slices.Clone(m.Record.Members), func(member etcd.Member) bool { return member.IsOurs() || !survey.Has(member) })
	fmt.Fprintf(out, "These members leave etcd: %s. These stay: %s. The new masters stop serving, and backups into this store end.\n",
		etcd.Names(ours), etcd.Names(old))
	if err := confirm(yes, "back", out); err != nil {
		return err
	}

	if err := m.removeOurs(c, survey); err != nil {
		return fmt.Errorf("%w; terminate no master yet, and run this again", err)
	}
	if !answers {
		fmt.Fprintln(out, "The adoption is undone. Go on with `rekindle etcd import`, or with `rekindle etcd adopt --live` once etcd runs again.")
		return nil
	}
	fmt.Fprintln(out, "The cluster is back with its old masters. Now terminate the new masters and minions, and delete their Nodes.")
	return nil
}

// removeOurs removes the new masters' members once their API servers have no clients.
func (m *moveContext) removeOurs(c *cobra.Command, survey move.Survey) error {
	ctx, cancel := context.WithTimeout(c.Context(), moveTimeout+time.Minute)
	defer cancel()
	reconciler := m.etcd.Reconciler(m.operator.Store, m.logger)
	if err := reconciler.BeginGoingBack(ctx, m.operator.Cluster); err != nil {
		return err
	}

	if survey.ServesOurs(m.Record) {
		fmt.Fprintln(c.OutOrStdout(), "Waiting up to a minute for the new masters to step aside.")
		if !m.etcd.AwaitAside(ctx, m.Record, m.Ours.Prefix()) {
			fmt.Fprintln(c.OutOrStdout(), "An API server of a new master still runs. Its clients may hang until you terminate that master.")
		}
	}
	return reconciler.GoBack(ctx, m.operator.Cluster)
}

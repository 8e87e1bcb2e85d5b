package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"rekindle/agent/etcd"
	"rekindle/agent/etcd/admin"
	"rekindle/agent/etcd/backup"
	"rekindle/agent/running"
	"rekindle/agent/sleep"
	"rekindle/agent/status"
	"rekindle/agent/store"
	"rekindle/operator/past"
)

// capabilityTimeout is how long a newly joined member may take to report its agent's capabilities.
const capabilityTimeout = 30 * time.Second

// etcdRollbackFlags are the flags of a rollback.
type etcdRollbackFlags struct {
	yes, force, ignoreSilent bool
	at                       momentFlag
	scratch                  string
}

func etcdRollbackCommand(flags *etcdFlags) *cobra.Command {
	var cancel bool
	var opts etcdRollbackFlags
	command := &cobra.Command{
		Use:   "rollback BACKUP | --at TIME",
		Short: "roll a running cluster back to a backup, a time or a revision",
		Long: `Takes a full backup, asks for confirmation, and records the rollback in the lineage. All members stop and move their data
aside. One starts the next generation from BACKUP, and the others join it. The API is unavailable for about a minute.

All writes since BACKUP are undone, cluster-wide. Changes that controllers made outside etcd are not: deleted volumes and
load balancers stay deleted. To undo the rollback, roll back to the backup that this command took first.

With --at, it makes BACKUP from the history. To get back only what was deleted, use rekindle undelete.

Run it on a node with a member, without --store. Only --cancel also works elsewhere, with --store.`,
		Example: `  rekindle etcd list
  rekindle etcd rollback 2/20261101T101112Z-48213
  rekindle etcd rollback --at '10m ago'
  rekindle etcd rollback --cancel`,
		Args: cobra.MaximumNArgs(1),
		PreRunE: func(_ *cobra.Command, args []string) error {
			if opts.at.given() && slices.ContainsFunc(args, func(arg string) bool { return !isStore(arg) }) {
				return errAtAndBackup
			}
			if cancel == (len(args) > 0 || opts.at.given()) {
				return exit{exitUsage, errors.New("give one BACKUP from `rekindle etcd list`, or --at, or --cancel")}
			}
			return nil
		},
	}
	flags.run = func(ctx context.Context, d *etcdContext, args []string) error {
		switch {
		case d.Record == nil:
			return fmt.Errorf("%s: there is no cluster to roll back", d.title())
		case cancel:
			return d.updateLineage(ctx, etcd.CancelRollback, "the rollback is cancelled: the members continue with their data")
		case opts.at.given():
			return d.rollBackToPoint(ctx, opts)
		}
		return d.rollBack(ctx, args[0], opts, d.backUpPresent)
	}
	set := command.Flags()
	set.Var(&opts.at, "at", atUsage)
	set.StringVar(&opts.scratch, "scratch", "", "with --at: "+scratchUsage)
	set.BoolVar(&cancel, "cancel", false, "cancel a rollback while its members are still stopping; they keep their data")
	set.BoolVar(&opts.force, "force", false, "roll back although the Secrets of BACKUP cannot be decrypted")
	set.BoolVar(&opts.ignoreSilent, "ignore-silent", false, "roll back although a member does not answer; the API is away until it does")
	set.BoolVar(&opts.yes, "yes", false, "do not ask for confirmation")
	return command
}

// rollBackToPoint makes a backup of the state at --at. So all is read and checked before a member stops, and the members' agents need
// not know of the history.
func (d *etcdContext) rollBackToPoint(ctx context.Context, opts etcdRollbackFlags) error {
	if err := d.checkLocalMember(); err != nil {
		return fmt.Errorf("nothing was done: %w", err)
	}

	if err := d.checkAllAnswer(ctx, opts); err != nil {
		return err
	}

	// The present is backed up first. Otherwise the leader could take the earlier state for the latest backup, and add deltas to it.
	var now, to backup.Entry
	err := d.withPast(ctx, opts.scratch, func(p *past.Past) error {
		point, err := d.explainPoint(ctx, p, opts.at.Moment)
		if err == nil {
			now, err = d.backUpPresent(ctx)
		}
		if err == nil {
			to, err = p.SaveBackup(ctx, point.Revision, d.Store)
		}
		return err
	})
	if err != nil {
		return fmt.Errorf("nothing was done: %w", err)
	}

	if err := d.refresh(ctx); err != nil {
		return err
	}
	return d.rollBack(ctx, to.ID, opts, func(context.Context) (backup.Entry, error) { return now, nil })
}

func (d *etcdContext) backUpPresent(ctx context.Context) (backup.Entry, error) {
	local, name, closeClient, err := d.local(ctx)
	if err != nil {
		return backup.Entry{}, err
	}
	defer closeClient() //nolint:errcheck // the client only reads
	return d.takeBackup(ctx, local, name, backup.Rollback)
}

func (d *etcdContext) rollBack(ctx context.Context, id string, opts etcdRollbackFlags, present func(context.Context) (backup.Entry, error)) error {
	to, err := d.Choose(id)
	if err != nil {
		return err
	}
	if err := d.checkLocalMember(); err != nil {
		return fmt.Errorf("nothing was done: %w", err)
	}

	withRollback := func(record *etcd.Lineage) (*etcd.Lineage, error) {
		runs, err := running.Read(ctx, d.Store)
		if err != nil {
			return nil, err
		}
		return etcd.RollBack(record, to, func(instance string) bool { return runs.Servers[instance].Etcd != "" })
	}
	if err := d.retryUntilReported(ctx, func() error { _, err := withRollback(d.Record); return err }); err != nil {
		return fmt.Errorf("nothing was done: %w", err)
	}
	if err := d.checkAllAnswer(ctx, opts); err != nil {
		return err
	}
	checked, err := d.operator.Verify(ctx, to, func(int64, int64) {})
	if err == nil && len(checked.Damaged) > 0 {
		err = fmt.Errorf("damaged: %v", checked.Damaged)
	}
	if err == nil && !opts.force {
		err = d.checkKeys(ctx, to)
	}
	if err != nil {
		return fmt.Errorf("nothing was done: backup %s cannot be used: %w", to.ID, err)
	}
	now, err := present(ctx)
	if err != nil {
		return fmt.Errorf("nothing was done, because the current state could not be backed up: %w", err)
	}
	origin := "taken " + admin.Age(time.Now(), to.Taken)
	if to.Reason == backup.PointInTime {
		origin = "made from the history"
	}
	d.printf("\nBackup %s is at revision %d, %s. The cluster is at revision %d now.", to.ID, to.Revision, origin, now.Revision)
	d.printf("Everything that was written since then is undone, in the whole cluster. The API is unavailable for about a minute.")
	d.printf("To undo the rollback: rekindle etcd rollback %s", now.ID)
	if err := confirm(opts.yes, d.confirmationText(), d.out); err != nil {
		return err
	}
	if err := d.checkAllAnswer(ctx, opts); err != nil { // the backup and the question may have taken long
		return err
	}
	return d.retryUntilReported(ctx, func() error {
		return d.updateLineage(ctx, withRollback, "the members stop now; follow them with `rekindle etcd members` and `rekindle status`")
	})
}

// checkAllAnswer fails if the members would stop and then wait for one that is silent.
func (d *etcdContext) checkAllAnswer(ctx context.Context, opts etcdRollbackFlags) error {
	if opts.ignoreSilent {
		return nil
	}
	path, err := d.Path(peersPath)
	if err = errors.Join(err, d.refresh(ctx)); err != nil {
		return err
	}

	report, _, _ := d.queryMembership(ctx)
	var known []status.Peer
	if peers, err := status.ReadPeers(path); err == nil {
		if peers.Stale(time.Now()) && len(report.Members) > 1 {
			return errors.New("nothing was done: the other members would stop, and wait for this node's agent: run `systemctl start rekindle`")
		}
		known = peers.Peers
	}
	if silent := admin.SilentVoters(report.Members, known); len(silent) > 0 {
		return fmt.Errorf("nothing was done: all members would stop, and wait for %s; mend or terminate that instance, "+
			"declare it lost with `rekindle etcd recover`, or give --ignore-silent",
			strings.Join(silent, ", and for "))
	}
	return nil
}

// checkLocalMember fails unless this node runs a member. A rollback backs up the current state through that member.
func (d *etcdContext) checkLocalMember() error {
	if d.Member == nil {
		return fmt.Errorf("this node has no member of etcd %s, and a rollback first backs one up: "+
			"run it without --store on a node that has one, see `rekindle etcd members`", d.operator.Cluster)
	}
	_, err := d.self()
	return err
}

// retryUntilReported retries while a member has not reported its agent's capabilities. A member that has just joined does so soon.
func (d *etcdContext) retryUntilReported(ctx context.Context, try func() error) error {
	err := try()
	if errors.Is(err, etcd.ErrRollbackUnsupported) {
		d.printf("waiting up to %s for the agent of a member that may have joined just now", capabilityTimeout)
	}
	for deadline := time.Now().Add(capabilityTimeout); errors.Is(err, etcd.ErrRollbackUnsupported) && time.Now().Before(deadline); err = try() {
		if sleep.For(ctx, time.Second) != nil {
			break
		}
	}
	return err
}

// updateLineage rereads the lineage and applies the operator's change to it.
func (d *etcdContext) updateLineage(ctx context.Context, change func(*etcd.Lineage) (*etcd.Lineage, error), message string) error {
	if err := d.refresh(ctx); err != nil {
		return err
	}
	next, err := change(d.Record)
	if err == nil {
		err = d.operator.Swap(ctx, next, d.Version)
	}
	if errors.Is(err, store.ErrConflict) {
		return d.handleConflict(ctx, err)
	}
	if err != nil {
		return fmt.Errorf("nothing was done: %w", err)
	}
	d.printf("\nwritten: %s", message)
	return nil
}

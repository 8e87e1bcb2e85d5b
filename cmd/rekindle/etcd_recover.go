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
	"rekindle/agent/etcd/backup"
	"rekindle/operator/etcd/admin"
)

type etcdRecoverFlags struct {
	lost, shuttingDown []string
	all, yes, force    bool
}

func etcdRecoverCommand(flags *etcdFlags) *cobra.Command {
	var opts etcdRecoverFlags
	command := &cobra.Command{
		Use:   "recover --lost MEMBER...|--all|--shutting-down INSTANCE",
		Short: "declare members permanently lost, so that the masters continue without them",
		Long: `Masters rescue or restore automatically once EC2 reports that too many voters are terminated. Use this command when EC2
cannot report that: an instance is stopped for good, a member was added by hand, or the account may not query EC2.

It shows the current state and what the masters will do, then marks the members as lost in the lineage. It never touches
data. A member that returns with its data clears the mark, unless a new generation has started. If events have their own
etcd, it then does the same there, unless --etcd names one.

It refuses if a quorum responds or EC2 reports that an instance is still running, because etcd could keep running there
unnoticed as a second cluster. Terminate the instance instead; then no manual recovery is needed.

If EC2 cannot end an instance, so that it stays shutting-down, name it with --shutting-down. It can never be started
again, but its etcd may still run. The command refuses while its agent reports to the store.`,
		Example: `  rekindle etcd recover --lost i-0a1b2c3d4e5f60718
  rekindle etcd recover                                # only show the state, and exit with 2
  rekindle etcd recover --shutting-down i-0a1b2c3d4e5f60718
  rekindle etcd recover --all --store s3://my-bucket/prod`,
	}
	flags.run = func(ctx context.Context, d *etcdContext, _ []string) error {
		if len(opts.shuttingDown) > 0 && !command.Flag("etcd").Changed {
			return d.recoverEverywhere(ctx, flags, opts)
		}
		if flags.name == etcd.Events && d.hasLostAll(opts) {
			d.Printf("%s: those members are already marked as lost", d.Title())
			return nil
		}
		if err := d.recover(ctx, opts); err != nil || command.Flag("etcd").Changed {
			return err
		}
		return d.recoverEvents(ctx, flags, opts)
	}
	set := command.Flags()
	set.StringArrayVar(&opts.lost, "lost", nil, "name or instance of a permanently lost member; repeat for several")
	set.StringSliceVar(&opts.shuttingDown, "shutting-down", nil,
		"`instances` that EC2 cannot terminate, separated by commas; their members are lost, in every etcd cluster unless --etcd names one")
	set.BoolVar(&opts.all, "all", false, "all members are lost")
	set.BoolVar(&opts.force, "force", false,
		"go on even if a quorum answers, an instance or an old master's member may be running, or there is no data to continue from")
	set.BoolVar(&opts.yes, "yes", false, "do not ask for confirmation")
	command.MarkFlagsMutuallyExclusive("shutting-down", "lost")
	command.MarkFlagsMutuallyExclusive("shutting-down", "all")
	return command
}

// recoverEverywhere gives up instances that are shutting down, in each etcd cluster that still counts on one of them.
func (d *etcdContext) recoverEverywhere(ctx context.Context, flags *etcdFlags, opts etcdRecoverFlags) error {
	events, err := flags.openEvents()
	if err != nil {
		return err
	}

	var counted []string
	for _, cluster := range []*etcdContext{d, events} {
		here := opts
		here.shuttingDown = cluster.counted(opts.shuttingDown)
		if len(here.shuttingDown) == 0 && cluster.Unknown == nil {
			continue
		}
		if err := cluster.recover(ctx, here); err != nil {
			return err
		}
		counted = append(counted, here.shuttingDown...)
	}

	for _, id := range opts.shuttingDown {
		if !slices.Contains(counted, id) {
			d.Printf("no etcd cluster counts on %s: it has no member, or that is already marked as lost", id)
		}
	}
	if len(counted) == 0 {
		return exit{exitUsage, errors.New("nothing was done: see `rekindle etcd members`")}
	}
	return nil
}

func (f etcdFlags) openEvents() (*etcdContext, error) {
	f.name = etcd.Events
	return f.open(f.command)
}

// recoverEvents marks the members of events as lost that share an instance with the lost members of main.
func (d *etcdContext) recoverEvents(ctx context.Context, flags *etcdFlags, opts etcdRecoverFlags) error {
	events, err := flags.openEvents()
	if err != nil {
		return err
	}

	opts.lost = events.counted(d.instancesOf(opts))
	opts.all = opts.all && events.Record != nil && len(events.counted(events.instancesOf(opts))) > 0
	if len(opts.lost) == 0 && !opts.all && events.Unknown == nil {
		return nil
	}

	d.Printf("")
	opts.yes = true // the operator has just confirmed these losses
	if err := events.recover(ctx, opts); err != nil {
		return fmt.Errorf("main is done, but not events: %w; repeat the command with --etcd events", err)
	}
	return nil
}

// instancesOf returns the instances of the members that --lost or --all name.
func (d *etcdContext) instancesOf(opts etcdRecoverFlags) (instances []string) {
	for _, m := range d.Record.Everyone() {
		if opts.all || slices.Contains(opts.lost, m.Name) || slices.Contains(opts.lost, m.Instance) {
			instances = append(instances, m.Instance)
		}
	}
	return instances
}

// hasLostAll reports whether the lineage has the named members, and all are marked as lost.
func (d *etcdContext) hasLostAll(opts etcdRecoverFlags) bool {
	if d.Record == nil {
		return false
	}
	named := d.instancesOf(opts)
	return len(named) >= max(1, len(opts.lost)) && len(d.counted(named)) == 0
}

// counted returns those of the instances on which the lineage has a member that is not lost.
func (d *etcdContext) counted(instances []string) []string {
	return slices.DeleteFunc(slices.Clone(instances), func(id string) bool { return !d.Record.CountsOn(id) })
}

func (d *etcdContext) recover(ctx context.Context, opts etcdRecoverFlags) error {
	if d.Unknown != nil {
		return fmt.Errorf("the lineage cannot be read, so nothing is known: %w; allow s3:GetObject and s3:ListBucket on the store", d.Unknown)
	}
	if d.Record == nil {
		return fmt.Errorf("%s: there is nothing to recover; if the cluster existed before, see `rekindle etcd adopt --help`", d.Title())
	}
	report, live, states := d.queryMembership(ctx)
	d.printMembersAndBackups(ctx, report)
	lost := slices.Concat(opts.lost, opts.shuttingDown)
	if len(lost) == 0 && !opts.all {
		return incomplete("nothing was done: name each lost member with --lost MEMBER, or use --all")
	}
	next, marked, err := etcd.MarkLost(d.Record, lost, opts.all)
	if err != nil {
		return exit{exitUsage, err}
	}
	known := admin.Evidence{States: states, Answers: live != nil && live.View != nil, Accepted: opts.shuttingDown}
	if err := d.previewRecovery(ctx, next, marked, live, known, opts.force); err != nil {
		return err
	}
	if err := confirm(opts.yes, d.ConfirmationText(), d.Out); err != nil {
		return err
	}
	if err := d.HandleConflict(ctx, d.Operator.Swap(ctx, next, d.Version)); err != nil {
		return err
	}
	d.Printf("\nwritten: %s lost. The masters see it within a minute or two; follow them with `rekindle etcd members` and `rekindle status`.", strings.Join(marked, ", "))
	return nil
}

// printMembersAndBackups prints the members and the backups that a restore would try first.
func (d *etcdContext) printMembersAndBackups(ctx context.Context, report membership) {
	d.printMembers(report)
	candidates := backup.Candidates(d.Backups.Entries, etcd.AnyGeneration)
	d.Printf("\nbackups, in the order that a restore tries them:")
	for _, entry := range candidates[:min(3, len(candidates))] {
		reach := d.Operator.Reach(ctx, entry)
		d.Printf("  %s, taken %s, reaches revision %d, %s", entry.ID, admin.Age(time.Now(), entry.Taken), reach.Revision, admin.Age(time.Now(), reach.Until))
	}
	if len(candidates) == 0 {
		d.Printf("  none")
	}
}

// previewRecovery prints what the masters will do. It fails if there are objections, unless force is set.
func (d *etcdContext) previewRecovery(ctx context.Context, next *etcd.Lineage, marked []string, live *admin.LiveStatus,
	known admin.Evidence, force bool,
) error {
	outlook := etcd.Predict(d.Operator.Cluster, next, etcd.GoneIn(known.States), known.Answers, backup.Candidates(d.Backups.Entries, etcd.AnyGeneration))
	var reach *admin.Reach
	if d.Newest != nil {
		r := d.Operator.Reach(ctx, *d.Newest)
		reach = &r
	}
	d.Printf("\nWith %s marked as lost:", strings.Join(marked, ", "))
	for _, s := range outlook.Steps {
		d.Printf("  %s: %s, since %s", s.Who, s.Action.Verdict, s.Action.Why)
	}
	d.Printf("")
	for _, line := range admin.Cost(outlook, time.Now(), reach) {
		d.Printf("%s", line)
	}
	if len(known.Accepted) > 0 {
		d.Printf("The risk of going on without %s: %s.", strings.Join(known.Accepted, ", "), etcd.ShuttingDownRisk)
	}
	objections := admin.Objections(next, marked, known, outlook)
	objections = append(objections, d.Operator.AgainstReporting(ctx, known, time.Now().Add(d.ClockAhead()))...)
	objections = append(objections, admin.AgainstLosingForeign(next, marked, live)...)
	for _, o := range objections {
		d.Printf("\nOBJECTION: %s.\n  Instead: %s.", o.Why, o.Remedy)
	}
	if len(objections) > 0 && !force {
		return exit{exitFailed, errors.New("nothing was done because of the objections above; --force overrides them")}
	}
	for _, m := range next.Everyone() {
		if known.States[m.Instance] == "" && m.Lost == etcd.ByOperator {
			d.Printf("\nEC2 reported nothing about %s, the instance of %s. Make sure that no etcd runs there: it could continue as a second cluster.", m.Instance, m.Name)
		}
	}
	return nil
}

package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"rekindle/agent/config"
	"rekindle/agent/etcd"
	"rekindle/agent/etcd/admin"
	"rekindle/agent/human"
	"rekindle/agent/running"
	"rekindle/agent/store"
	"rekindle/operator/access"
)

// oldStoreTimeout limits each use of the old store, whose region may be down.
const oldStoreTimeout = 15 * time.Second

// failover is one run of `rekindle etcd failover`.
type failover struct {
	admin.Failover
	at         access.Remote
	yes, force bool
	options    access.Options
	out        io.Writer
	replica    store.Store
}

// takeover is the failover of one etcd cluster.
type takeover struct {
	*etcdContext
	next *etcd.Lineage
	done bool // an earlier run has written next, and only the fence is missing
}

func etcdFailoverCommand(shared *globalFlags) *cobra.Command {
	var f failover
	command := &cobra.Command{
		Use:   "failover STORE",
		Short: "make a replica of the store, in another region or account, the one that the cluster runs on",
		Long: `Masters refuse to run on a copy of the store. This command makes STORE the true one: the first master launched on it
restores the newest backup. It first shows how old that data is and what must be stopped, and asks for confirmation.

It also fences the old store, which stops etcd on the old masters. If the old store does not answer, run the command again
when it does; the new masters warn until then. See docs/disaster-recovery.md.`,
		Example: `  rekindle etcd failover s3://my-replica/prod --region cn-northwest-1
  rekindle etcd failover s3://my-new-bucket/prod --moved   # the masters keep their data`,
		Args: cobra.ExactArgs(1),
		RunE: func(command *cobra.Command, args []string) error {
			f.at.Store, f.Store, f.OldStore = args[0], store.Name(args[0]), store.Name(f.OldStore)
			f.options, f.out = shared.options(command.ErrOrStderr()), command.OutOrStdout()
			if f.OldStore == f.Store {
				return exit{exitUsage, errors.New("--old-store names STORE itself: give the store that the cluster ran on")}
			}
			return f.run(command.Context())
		},
	}

	set := command.Flags()
	s3Flags(set, &f.at, "")
	set.StringVar(&f.OldStore, "old-store", "", "the store that the cluster ran on (default: from the lineage)")
	set.StringVar(&f.OldRegion, "old-region", "", "the region of its bucket (default: from the lineage)")
	set.BoolVar(&f.Moved, "moved", false, "only the store changes: the masters keep their data")
	set.BoolVar(&f.force, "force", false, "ignore the objections; after a failover, declare the old store gone for good")
	set.BoolVar(&f.yes, "yes", false, "do not ask for confirmation")
	return command
}

func (f *failover) printf(format string, args ...any) { fmt.Fprintf(f.out, format+"\n", args...) }

func (f *failover) run(ctx context.Context) error {
	replica, clients, err := f.at.Open(ctx, f.at.AWS(f.options))
	if err != nil {
		return err
	}
	if f.replica = replica; clients != nil {
		f.Region = clients.Region()
	}

	all, err := f.inspect(ctx)
	if err != nil {
		return err
	}
	if len(all) == 0 {
		f.printf("%s is the store that the cluster runs on. There is nothing to do.", f.Store)
		return nil
	}
	if err := f.preview(ctx, all); err != nil {
		return err
	}
	if err := f.refuseAlias(ctx, all[0]); err != nil {
		return err
	}

	var unfenced error
	for _, t := range all {
		fence := f.fence(ctx, t)
		unfenced = cmp.Or(unfenced, fence)
		t.next.Origin.Unfenced = fence != nil && (!t.done || !f.force)
		if err := t.handleConflict(ctx, t.operator.Swap(ctx, t.next, t.Version)); err != nil {
			if fence == nil && !t.done {
				f.printf("The old store is fenced already, so no master runs until this command has succeeded. Run it again.")
			}
			return err
		}
		f.printf("written: etcd %s: %s", t.operator.Cluster, admin.Title(t.next))
	}
	return f.conclude(ctx, all[0], unfenced)
}

// inspect returns the etcd clusters for which something is left to do.
func (f *failover) inspect(ctx context.Context) (all []takeover, err error) {
	for _, cluster := range []string{"main", "events"} {
		operator := &admin.Operator{Store: f.replica, Cluster: cluster, Logger: f.options.Logger}
		t := takeover{etcdContext: &etcdContext{Access: &access.Access{Place: f.Store}, operator: operator, out: f.out}}
		if err := t.refresh(ctx); err != nil {
			return nil, err
		}
		if cluster != "main" && t.Record == nil && t.Unknown == nil && t.Newest == nil {
			continue
		}

		t.next, err = f.Record(t.StoreState)
		switch {
		case err == nil:
			prefix, _ := running.EtcdPrefix(ctx, f.replica) // a damaged record must not stop a failover
			t.next.Origin.Prefix = cmp.Or(prefix, t.next.Origin.Prefix)
			all = append(all, t)
		case !errors.Is(err, admin.ErrNoCopy) && cluster != "main":
			return nil, fmt.Errorf("etcd %s in %s: %w; to give up the events, delete etcd/%[1]s/ there with all versions", cluster, f.Store, err)
		case !errors.Is(err, admin.ErrNoCopy):
			return nil, fmt.Errorf("etcd %s in %s: %w", cluster, f.Store, err)
		case t.Record.Origin != nil && t.Record.Origin.Unfenced || f.OldStore != "":
			t.next, t.done = t.Record, true
			t.next.Origin = cmp.Or(t.next.Origin, new(etcd.Origin))
			old := t.next.Origin
			old.Store, old.Region = cmp.Or(f.OldStore, old.Store), cmp.Or(f.OldRegion, old.Region)
			all = append(all, t)
		}
	}
	return all, nil
}

// preview prints what the failover loses and needs, and asks for confirmation.
func (f *failover) preview(ctx context.Context, all []takeover) error {
	var objections []admin.Objection
	var first *takeover
	for _, t := range all {
		if !t.done {
			objections, first = append(objections, f.describe(ctx, t)...), cmp.Or(first, &t)
		}
	}
	if first == nil {
		return nil
	}

	published, err := publishedConfig(ctx, f.replica)
	if err != nil {
		f.printf("The store's cluster.yaml cannot be used: %v", err)
		published = config.Default()
	}
	lacking, err := admin.Shortcomings(ctx, f.replica, published, f.Region)
	if err != nil {
		return err
	}
	lacking = append(lacking, f.rival(ctx, *first, published)...)
	old := first.next.Origin
	f.printf("\nStop these first:\n  - the replication into %s, which would overwrite its records.", f.Store)
	f.printf("    Once nothing more arrives, deny s3:Replicate* in this bucket's policy: that works while the old region is down.")
	if !f.Moved {
		f.printf("  - the old masters and their Auto Scaling group%s. The lineage lists: %s",
			human.When(old.Region != "", " in "+old.Region), admin.Instances(first.Record))
	}

	objections = append(objections, lacking...)
	for _, o := range objections {
		f.printf("\nOBJECTION: %s.\n  Instead: %s.", o.Why, o.Remedy)
	}
	if len(objections) > 0 && !f.force {
		return exit{exitFailed, errors.New("nothing was done because of the objections above; --force overrides them")}
	}
	return confirm(f.yes, first.confirmationText(), f.out)
}

// describe prints how old a cluster's data is, in the replica and in the old store.
func (f *failover) describe(ctx context.Context, t takeover) []admin.Objection {
	now, reach := time.Now(), t.operator.NewestReach(ctx, t.StoreState)
	f.printf("%s", t.title())
	if f.Moved {
		f.printf("The masters keep their data. Replace none before `rekindle etcd list` shows that they write to this store.")
	} else {
		f.printf("The first master restores backup %s with %s, up to revision %d.", reach.Backup, admin.Count(reach.Deltas, "delta"), reach.Revision)
		f.printf("Lost: everything that was written after %s, %s.", reach.Until.UTC().Format(time.RFC3339), admin.Age(now, reach.Until))
		if stranded := t.Stranded(); stranded > 0 {
			f.printf("Objects up to revision %d have arrived, but some before them have not. The replication may still bring those.", stranded)
		}
	}

	old, err := f.inspectOld(ctx, t)
	if err != nil {
		f.printf("The old store cannot be read: %v", err)
	} else if old.Reach.Backup != "" {
		f.printf("The old store %s answers. Its data reaches revision %d, written %s.",
			t.next.Origin.Store, old.Reach.Revision, admin.Age(now, old.Reach.Until))
	}
	return append(f.Objections(admin.Side{Record: t.Record, Reach: reach}, old, now), f.damage(ctx, t)...)
}

// damage reads the backup that the first master will restore. That takes as long as its download, so --force leaves it out.
func (f *failover) damage(ctx context.Context, t takeover) []admin.Objection {
	if f.Moved || f.force {
		return nil
	}
	objections, err := t.operator.Damage(ctx, t.StoreState)
	if err != nil {
		f.printf("The backup cannot be read with these credentials, and may be damaged: %v", err)
	}
	return objections
}

// rival asks the store that etcd.replica names, if that is a third one.
func (f *failover) rival(ctx context.Context, t takeover, published *config.Config) []admin.Objection {
	at := f.at
	at.Store, at.Region = store.Name(published.Etcd.Replica.Store), cmp.Or(published.Etcd.Replica.Region, at.Region)
	if at.Store == "" || at.Store == f.Store {
		return nil
	}

	ctx, cancel := context.WithTimeout(ctx, oldStoreTimeout)
	defer cancel()
	var record *etcd.Lineage
	other, _, err := at.Open(ctx, at.AWS(f.options))
	if err == nil {
		record, _, err = etcd.ReadLineage(ctx, other, t.operator.Cluster)
	}
	if err != nil {
		f.printf("Make sure that the cluster has not failed over to etcd.replica, %s: %v", at.Store, err)
		return nil
	}
	return admin.Rival(t.Record, record, at.Store)
}

// refuseAlias fails if the old store is this one under another name, so that the fence would stop the cluster for good.
func (f *failover) refuseAlias(ctx context.Context, t takeover) error {
	ctx, cancel := context.WithTimeout(ctx, oldStoreTimeout)
	defer cancel()
	old, err := f.openOld(ctx, t)
	if err != nil {
		return nil //nolint:nilerr // the fence reports it
	}

	alias, err := admin.IsAlias(ctx, f.replica, old.Store)
	if alias {
		return fmt.Errorf("%s is another name of %s, and no copy: nothing was done; keep `store` as it is", f.Store, t.next.Origin.Store)
	}
	return err
}

func (f *failover) openOld(ctx context.Context, t takeover) (*admin.Operator, error) {
	at := f.at
	at.Store, at.Region = t.next.Origin.Store, cmp.Or(t.next.Origin.Region, at.Region)
	if at.Store == "" {
		return nil, errors.New("the lineage does not name it: give --old-store")
	}
	old, _, err := at.Open(ctx, at.AWS(f.options))
	return &admin.Operator{Store: old, Cluster: t.operator.Cluster, Logger: f.options.Logger}, err
}

func (f *failover) inspectOld(ctx context.Context, t takeover) (admin.Side, error) {
	ctx, cancel := context.WithTimeout(ctx, oldStoreTimeout)
	defer cancel()
	old, err := f.openOld(ctx, t)
	if err != nil {
		return admin.Side{}, err
	}

	state, err := old.Inspect(ctx)
	return admin.Side{Record: state.Record, Reach: old.NewestReach(ctx, state)}, err
}

func (f *failover) fence(ctx context.Context, t takeover) error {
	ctx, cancel := context.WithTimeout(ctx, oldStoreTimeout)
	defer cancel()
	old, err := f.openOld(ctx, t)
	if err != nil {
		return err
	}
	return etcd.FenceStore(ctx, old.Store, old.Logger, old.Cluster, t.next)
}

// conclude says what is left to do.
func (f *failover) conclude(ctx context.Context, t takeover, unfenced error) error {
	if !t.done && !f.Moved {
		if err := admin.ForgetMasters(ctx, f.replica); err != nil {
			return err
		}
		f.printf("Launch masters and minions with `store: %s`.", f.Store)
	}

	switch {
	case unfenced == nil:
		f.printf("The old store is fenced: masters that read it stop etcd.")
	case t.done && f.force:
		f.printf("The old store counts as gone for good.")
	default:
		f.printf("The old store is NOT fenced: %v\nMasters could run a second cluster on it. Run this command again when it answers.", unfenced)
		if t.done {
			return exit{exitNotYet, errors.New("the old store is not fenced; if it is gone for good, give --force")}
		}
	}
	return nil
}

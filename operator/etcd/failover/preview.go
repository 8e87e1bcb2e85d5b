package failover

import (
	"cmp"
	"context"
	"errors"
	"time"

	"rekindle/agent/config"
	"rekindle/agent/etcd"
	"rekindle/agent/store"
	"rekindle/internal/human"
	"rekindle/operator/etcd/access"
	"rekindle/operator/etcd/admin"
)

// preview prints what the failover loses and needs, and asks for confirmation.
func (f *Command) preview(ctx context.Context, all []takeover) error {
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

	published, err := access.PublishedConfig(ctx, f.replica)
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
	if len(objections) > 0 && !f.Force {
		return errors.New("nothing was done because of the objections above; --force overrides them")
	}
	return f.Confirm(first.ConfirmationText())
}

// describe prints how old a cluster's data is, in the replica and in the old store.
func (f *Command) describe(ctx context.Context, t takeover) []admin.Objection {
	now, reach := time.Now(), t.Operator.NewestReach(ctx, t.StoreState)
	f.printf("%s", t.Title())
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
func (f *Command) damage(ctx context.Context, t takeover) []admin.Objection {
	if f.Moved || f.Force {
		return nil
	}
	objections, err := t.Operator.Damage(ctx, t.StoreState)
	if err != nil {
		f.printf("The backup cannot be read with these credentials, and may be damaged: %v", err)
	}
	return objections
}

// rival asks the store that etcd.replica names, if that is a third one.
func (f *Command) rival(ctx context.Context, t takeover, published *config.Config) []admin.Objection {
	at := f.At
	at.Store, at.Region = store.Name(published.Etcd.Replica.Store), cmp.Or(published.Etcd.Replica.Region, at.Region)
	if at.Store == "" || at.Store == f.Store {
		return nil
	}

	ctx, cancel := context.WithTimeout(ctx, oldStoreTimeout)
	defer cancel()
	var record *etcd.Lineage
	other, _, err := at.Open(ctx, at.AWS(f.Options))
	if err == nil {
		record, _, err = etcd.ReadLineage(ctx, other, t.Operator.Cluster)
	}
	if err != nil {
		f.printf("Make sure that the cluster has not failed over to etcd.replica, %s: %v", at.Store, err)
		return nil
	}
	return admin.Rival(t.Record, record, at.Store)
}

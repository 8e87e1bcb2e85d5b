// Package failover makes a replica of the store the one that the cluster runs on. It fences the old store before it writes the new
// lineage, so that the two never both run.
package failover

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"

	"rekindle/agent/etcd"
	"rekindle/agent/store"
	"rekindle/agent/versions"
	"rekindle/operator/etcd/access"
	"rekindle/operator/etcd/admin"
)

// ErrUnfenced means that a failover is done but for the fence.
var ErrUnfenced = errors.New("the old store is not fenced; if it is gone for good, give --force")

// Command is one run of `rekindle etcd failover`.
type Command struct {
	admin.Failover
	At      access.Remote
	Options access.Options
	Force   bool
	Out     io.Writer
	// Confirm fails unless the operator agrees by typing a word.
	Confirm func(word string) error

	replica store.Store
}

// takeover is the failover of one etcd cluster.
type takeover struct {
	*access.Etcd
	next *etcd.Lineage
	done bool // an earlier run has written next, and only the fence is missing
}

func (f *Command) printf(format string, args ...any) { fmt.Fprintf(f.Out, format+"\n", args...) }

// Run does what is left of the failover.
func (f *Command) Run(ctx context.Context) error {
	replica, clients, err := f.At.Open(ctx, f.At.AWS(f.Options))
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
		t.next.Origin.Unfenced = fence != nil && (!t.done || !f.Force)
		if err := t.HandleConflict(ctx, t.Operator.Swap(ctx, t.next, t.Version)); err != nil {
			if fence == nil && !t.done {
				f.printf("The old store is fenced already, so no master runs until this command has succeeded. Run it again.")
			}
			return err
		}
		f.printf("written: etcd %s: %s", t.Operator.Cluster, admin.Title(t.next))
	}
	return f.conclude(ctx, all[0], unfenced)
}

// inspect returns the etcd clusters for which something is left to do.
func (f *Command) inspect(ctx context.Context) (all []takeover, err error) {
	for _, cluster := range []string{"main", "events"} {
		operator := &admin.Operator{Store: f.replica, Cluster: cluster, Logger: f.Options.Logger}
		t := takeover{Etcd: &access.Etcd{Access: &access.Access{Place: f.Store}, Operator: operator, Out: f.Out}}
		if err := t.Refresh(ctx); err != nil {
			return nil, err
		}
		if cluster != "main" && t.Record == nil && t.Unknown == nil && t.Newest == nil {
			continue
		}

		t.next, err = f.Record(t.StoreState)
		switch {
		case err == nil:
			prefix, _ := versions.EtcdPrefix(ctx, f.replica) // a damaged record must not stop a failover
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

// conclude says what is left to do.
func (f *Command) conclude(ctx context.Context, t takeover, unfenced error) error {
	if !t.done && !f.Moved {
		if err := admin.ForgetMasters(ctx, f.replica); err != nil {
			return err
		}
		f.printf("Launch masters and minions with `store: %s`.", f.Store)
	}

	switch {
	case unfenced == nil:
		f.printf("The old store is fenced: masters that read it stop etcd.")
	case t.done && f.Force:
		f.printf("The old store counts as gone for good.")
	default:
		f.printf("The old store is NOT fenced: %v\nMasters could run a second cluster on it. Run this command again when it answers.", unfenced)
		if t.done {
			return ErrUnfenced
		}
	}
	return nil
}

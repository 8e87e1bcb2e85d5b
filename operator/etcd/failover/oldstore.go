package failover

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"rekindle/agent/etcd"
	"rekindle/operator/etcd/admin"
)

// oldStoreTimeout limits each use of the old store, whose region may be down.
const oldStoreTimeout = 15 * time.Second

// refuseAlias fails if the old store is this one under another name, so that the fence would stop the cluster for good.
func (f *Command) refuseAlias(ctx context.Context, t takeover) error {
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

func (f *Command) openOld(ctx context.Context, t takeover) (*admin.Operator, error) {
	at := f.At
	at.Store, at.Region = t.next.Origin.Store, cmp.Or(t.next.Origin.Region, at.Region)
	if at.Store == "" {
		return nil, errors.New("the lineage does not name it: give --old-store")
	}
	old, _, err := at.Open(ctx, at.AWS(f.Options))
	return &admin.Operator{Store: old, Cluster: t.Operator.Cluster, Logger: f.Options.Logger}, err
}

func (f *Command) inspectOld(ctx context.Context, t takeover) (admin.Side, error) {
	ctx, cancel := context.WithTimeout(ctx, oldStoreTimeout)
	defer cancel()
	old, err := f.openOld(ctx, t)
	if err != nil {
		return admin.Side{}, err
	}

	state, err := old.Inspect(ctx)
	return admin.Side{Record: state.Record, Reach: old.NewestReach(ctx, state)}, err
}

func (f *Command) fence(ctx context.Context, t takeover) error {
	ctx, cancel := context.WithTimeout(ctx, oldStoreTimeout)
	defer cancel()
	old, err := f.openOld(ctx, t)
	if err != nil {
		return err
	}
	return etcd.FenceStore(ctx, old.Store, old.Logger, old.Cluster, t.next)
}

package etcd

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"rekindle/agent/etcd/datadir"
	"rekindle/agent/plan"
	"rekindle/agent/store"
)

// errClaimed ends a test at the first write of the record.
var errClaimed = errors.New("the record is claimed")

type unclaimed struct {
	store.Records
	claims atomic.Int32
}

func (u *unclaimed) Put(context.Context, string, []byte, store.Version) (store.Version, error) {
	u.claims.Add(1)
	return "", errClaimed
}

func TestSecondMemberClaimsNothingBeforeTheFirstIsPrepared(t *testing.T) {
	for _, first := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			records := &unclaimed{Records: store.NewDir(t.TempDir())}
			r, disk := servingOn(t, "", records, 1)
			disk.found = datadir.Found{State: datadir.Empty}
			r.Query.Trace = func(context.Context, string) (bool, error) { return false, nil }
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()

			_, err := r.PrepareAfter(ctx, plan.Etcd{Name: "events", Member: "a"}, func() bool { return first })
			if (records.claims.Load() > 0) != first {
				t.Errorf("the first member is prepared: %t; got %d claims and %v", first, records.claims.Load(), err)
			}
		})
	}
}

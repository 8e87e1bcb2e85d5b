package delta

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"golang.org/x/sync/errgroup"
)

const (
	// Limits on lease TTL queries: concurrently, and in total for one delta.
	maxConcurrentQueries, maxQueriesPerDelta = 16, 1024
	// Leases shorter than longLease are recorded with their full TTL: their holders renew them, and need time to reconnect after a restore.
	// Longer leases are often never renewed (Kubernetes events: one hour), so their remaining TTL is recorded, and is queried again after
	// ttlRefreshInterval.
	longLease          = 300 // seconds
	ttlRefreshInterval = time.Minute
	// unknownTTL is the placeholder, in seconds, for a TTL that could not be queried yet because there is no quorum or there are too many
	// new leases. The next delta has the real value.
	unknownTTL = 600
	// goneTTL is the TTL, in seconds, of a lease that ended after a delta's last change. Its keys are still in the delta and expire soon
	// after a restore. etcd raises the value to its minimum TTL.
	goneTTL = 1
)

// leases tracks a member's live leases and caches their TTLs.
type leases struct {
	client *clientv3.Client
	limit  time.Duration // timeout for listing, and for all TTL queries of one delta
	known  map[int64]lease
	listed []int64 // IDs from the last successful list
	fresh  bool    // the last list succeeded
}

type lease struct {
	Lease
	queried time.Time // zero: never
}

func newLeases(client *clientv3.Client, interval time.Duration) *leases {
	return &leases{client: client, limit: max(time.Second, interval/2), known: map[int64]lease{}}
}

// list fetches the member's lease IDs. etcd serves this from memory, without a quorum.
func (l *leases) list(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, l.limit)
	defer cancel()
	answer, err := l.client.Leases(ctx)
	if l.fresh = err == nil; !l.fresh {
		return // keep the previous list: those leases may still be alive
	}
	l.listed = nil
	for _, one := range answer.Leases {
		l.listed = append(l.listed, int64(one.ID))
	}
}

// alive returns every lease that was alive at the last of changes, and possibly some that ended since the previous delta. Each such lease
// is in the previous list (made before these changes were complete) or the current one, or it was granted and revoked between the two;
// then changes refer to it if it has keys. all is false if either list failed.
func (l *leases) alive(ctx context.Context, changes []*mvccpb.Event) (alive []Lease, all bool) {
	earlier, before := l.listed, l.fresh
	l.list(ctx)
	ids := map[int64]bool{}
	for _, id := range slices.Concat(earlier, l.listed) {
		ids[id] = true
	}
	for i := range changes {
		if id := changes[i].Kv.Lease; id != 0 {
			ids[id] = true
		}
	}
	maps.DeleteFunc(l.known, func(id int64, _ lease) bool { return !ids[id] })
	l.refreshTTLs(ctx, ids)
	for id := range ids {
		alive = append(alive, l.last(id))
	}
	slices.SortFunc(alive, func(a, b Lease) int { return cmp.Compare(a.ID, b.ID) })
	return alive, before && l.fresh
}

func (l *leases) last(id int64) Lease {
	if one, ok := l.known[id]; ok {
		return one.Lease
	}
	return Lease{ID: id, TTL: unknownTTL, Remaining: unknownTTL}
}

// refreshTTLs queries the TTLs of new leases and of long leases that are due for a refresh.
func (l *leases) refreshTTLs(ctx context.Context, ids map[int64]bool) {
	ctx, cancel := context.WithTimeout(ctx, l.limit)
	defer cancel()
	var mu sync.Mutex
	var group errgroup.Group
	group.SetLimit(maxConcurrentQueries)
	for _, id := range l.due(ids) {
		group.Go(func() error {
			answer, err := l.client.TimeToLive(ctx, clientv3.LeaseID(id))
			if err != nil {
				return nil // keep the cached value
			}
			mu.Lock()
			defer mu.Unlock()
			l.known[id] = leaseFromResponse(id, l.known[id], answer)
			return nil
		})
	}
	_ = group.Wait() // none returns an error
}

// due returns the leases to query now, new ones first.
func (l *leases) due(ids map[int64]bool) []int64 {
	var due []int64
	for id := range ids {
		if one := l.known[id]; one.queried.IsZero() || one.TTL >= longLease && time.Since(one.queried) > ttlRefreshInterval {
			due = append(due, id)
		}
	}
	slices.SortFunc(due, func(a, b int64) int {
		return cmp.Or(l.known[a].queried.Compare(l.known[b].queried), cmp.Compare(a, b))
	})
	return due[:min(len(due), maxQueriesPerDelta)]
}

func leaseFromResponse(id int64, before lease, answer *clientv3.LeaseTimeToLiveResponse) lease {
	now := lease{Lease: Lease{ID: id, TTL: answer.GrantedTTL, Remaining: answer.GrantedTTL}, queried: time.Now()}
	switch {
	case answer.TTL < 0 && before.TTL > 0: // it has ended
		now.TTL, now.Remaining = before.TTL, goneTTL
	case answer.TTL < 0:
		now.TTL, now.Remaining = goneTTL, goneTTL
	case now.TTL >= longLease:
		now.Remaining = min(now.TTL, max(0, answer.TTL))
	}
	return now
}

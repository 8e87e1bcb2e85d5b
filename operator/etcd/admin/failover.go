package admin

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"rekindle/agent/etcd"
	"rekindle/agent/etcd/backup"
	"rekindle/agent/store"
	"rekindle/agent/store/storekey"
)

// Failover describes how one etcd cluster moves to the store that holds its copy.
type Failover struct {
	Store, Region string // the copy
	// Moved says that only the store changes: the masters keep their data.
	Moved bool
	// OldStore and OldRegion take the place of what the record says.
	OldStore, OldRegion string
}

// ErrNoCopy means that the cluster already runs on the store.
var ErrNoCopy = errors.New("the cluster runs on this store already")

// Record returns the record that makes the copy the true store.
func (f Failover) Record(p StoreState) (*etcd.Lineage, error) {
	switch {
	case p.Unknown != nil:
		return nil, fmt.Errorf("the lineage cannot be read: %w", p.Unknown)
	case p.Record == nil:
		return nil, errors.New("the store has no lineage: wait for the replication, or make one from the backups with `rekindle etcd adopt`")
	case p.Record.Store == f.Store && p.Record.MovedTo == "":
		return nil, ErrNoCopy
	case p.Newest == nil && !f.Moved:
		return nil, errors.New("no backup is complete: wait for the replication, and check that it includes objects encrypted with KMS")
	case p.Newest != nil && etcd.FailedOverSince(p.Record.Generation, p.Newest.Generation):
		return nil, fmt.Errorf("the lineage is older than an earlier failover, after which backup %s was taken: stop the replication, and "+
			"restore the lineage's newest version or run `rekindle etcd adopt` on a master", p.Newest.ID)
	}

	next := p.Record.Unfenced()
	next.Origin = &etcd.Origin{Store: p.Record.Store, Region: p.Record.Region, Unfenced: true}
	if to := p.Record.MovedTo; to != "" && to != f.Store {
		next.Origin.Store, next.Origin.Region = to, ""
	}
	next.Origin.Store, next.Origin.Region = cmp.Or(f.OldStore, next.Origin.Store), cmp.Or(f.OldRegion, next.Origin.Region)
	next.Store, next.Region = f.Store, f.Region
	if f.Moved {
		if was := p.Record.Origin; was != nil {
			next.Origin.Generation, next.Origin.Clone, next.Origin.Prefix = was.Generation, was.Clone, was.Prefix
		}
		return next, nil
	}

	generation := max(next.Generation, p.Newest.Generation) + etcd.FailoverGap
	next.Origin.Generation = generation
	return &etcd.Lineage{
		UID: next.UID, Generation: generation, State: etcd.Running, Token: etcd.ClusterToken(next.UID, generation),
		Holder: etcd.LastWriter{Instance: etcd.ByOperator}, Members: []etcd.Member{},
		Store: next.Store, Region: next.Region, Origin: next.Origin,
	}, nil
}

// aliveWithin is how recent a write must be to show that a cluster still runs. Kubernetes renews leases every few seconds.
const aliveWithin = 30 * time.Second

// Side is what one of the two stores of a failover has. It is the zero value if the store does not answer.
type Side struct {
	Record *etcd.Lineage
	Reach  Reach
}

// Objections returns why the cluster should not move from the old store to the replica now.
func (f Failover) Objections(replica, old Side, now time.Time) (all []Objection) {
	object := func(remedy, format string, args ...any) {
		all = append(all, Objection{Why: fmt.Sprintf(format, args...), Remedy: remedy})
	}
	ahead := old.Reach.Revision > replica.Reach.Revision

	switch {
	case old.Record != nil && old.Record.MovedTo != "" && old.Record.MovedTo != f.Store:
		object("copy that store into this one, and fail over from it", "the cluster has already failed over to %s", old.Record.MovedTo)
	case replica.Record.MovedTo != "" && replica.Record.MovedTo != f.Store:
		object("copy that store into this one first", "the cluster has failed over to %s, and this store lacks what was written there",
			replica.Record.MovedTo)
	case f.Moved && old.Record != nil && (old.Record.Generation > replica.Record.Generation || ahead && !sameMembers(old.Record, replica.Record)):
		object("copy etcd/ again", "the generation or the members have changed in the old store since the copy was made")
	case !f.Moved && ahead:
		object("wait for the replication, or copy etcd/ again", "the old store has data up to revision %d, and this one up to %d",
			old.Reach.Revision, replica.Reach.Revision)
	}

	switch named := replica.Record.Store; {
	case named == "" && f.OldStore == "":
		object("give --old-store", "the lineage names no store, so this may be the original and no copy")
	case named != "" && f.OldStore != "" && f.OldStore != named && old.Record == nil:
		object("check --old-store, or leave it out", "%s has no lineage that can be read, and the lineage here names %s", f.OldStore, named)
	}

	written := slices.MaxFunc([]time.Time{replica.Reach.Until, old.Reach.Until}, time.Time.Compare)
	if !f.Moved && now.Sub(written) < aliveWithin {
		object("for a rehearsal use `rekindle etcd clone`; otherwise stop its masters, and wait for the replication",
			"the cluster still runs: it wrote %s, and a failover ends it", Age(now, written))
	}
	return all
}

// Rival returns an objection if the cluster has failed over to another replica, which the old store may not know.
func Rival(replica, other *etcd.Lineage, name string) []Objection {
	if other.Store != name || other.MovedTo != "" || other.UID != replica.UID || other.Generation < replica.Generation || name == replica.Store {
		return nil
	}
	return []Objection{{Why: "the cluster has already failed over to etcd.replica, " + name, Remedy: "copy that store into this one, and fail over from it"}}
}

// Damage reads the newest backup as far as a restore would, and returns an objection if it is damaged.
func (o *Operator) Damage(ctx context.Context, p StoreState) ([]Objection, error) {
	entry, reaches := *p.Newest, p.Newest.Reaches()
	entry.Deltas = slices.DeleteFunc(slices.Clone(entry.Deltas), func(d backup.DeltaEntry) bool { return d.Last > reaches }) // after a gap
	checked, err := o.Verify(ctx, entry, func(int64, int64) {})
	if err != nil || len(checked.Damaged) == 0 {
		return nil, err
	}
	return []Objection{{
		Why:    fmt.Sprintf("backup %s is damaged here, so the first master would restore less: %s", entry.ID, checked.Damaged[0]),
		Remedy: "copy it again; `rekindle etcd verify` checks the older ones",
	}}, nil
}

// IsAlias reports whether two stores are one under two names. A replication runs from old to replica, so it cannot fake that.
func IsAlias(ctx context.Context, replica, old store.Records) (bool, error) {
	probe := []byte(etcd.NewUID())
	if err := store.Change(ctx, replica, storekey.FailoverProbe, func([]byte) ([]byte, error) { return probe, nil }); err != nil {
		return false, err
	}
	found, _, _ := old.Get(ctx, storekey.FailoverProbe) // an old store that does not answer is another one
	return bytes.Equal(found, probe), nil
}

func sameMembers(a, b *etcd.Lineage) bool {
	return a.Generation == b.Generation && Instances(a) == Instances(b)
}

// NewestReach returns how far the store's newest backup reaches, or the zero value if it has none.
func (o *Operator) NewestReach(ctx context.Context, p StoreState) Reach {
	if p.Newest == nil {
		return Reach{}
	}
	return o.Reach(ctx, *p.Newest)
}

// Stranded returns the highest revision in the store that a restore cannot reach, because an object before it is missing, or 0.
func (p StoreState) Stranded() (revision int64) {
	for _, e := range p.Backups.Entries {
		revision = max(revision, highest(e))
	}
	if p.Newest != nil && revision <= p.Newest.Reaches() {
		return 0
	}
	return revision
}

func highest(e backup.Entry) int64 {
	revision := e.Revision
	for _, d := range e.Deltas {
		revision = max(revision, d.Last)
	}
	return revision
}

// Instances lists the instances of a record's members, for messages.
func Instances(record *etcd.Lineage) string {
	var ids []string
	for _, m := range record.Unfenced().Everyone() {
		ids = append(ids, m.Instance)
	}
	return cmp.Or(strings.Join(ids, " "), "none")
}

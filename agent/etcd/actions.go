package etcd

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"rekindle/agent/etcd/backup"
	"rekindle/agent/etcd/datadir"
	"rekindle/agent/plan"
	"rekindle/agent/status/progress"
	"rekindle/agent/status/reasons"
	"rekindle/agent/store"
)

// self returns the record entry for this node's member, with the given name.
func (r *Reconciler) self(member plan.Etcd, name string) Member {
	return Member{
		Name: name, Instance: r.Instance, Address: member.Address,
		PeerURL: member.PeerURLOf(name), ClientURL: member.ClientURLOf(name),
	}
}

// create writes the first record of a new cluster. Its generation is above those of the backups that an earlier cluster of events has
// left, so that none of them counts as newer.
func (r *Reconciler) create(ctx context.Context, member plan.Etcd, left *Backups, was store.Version) error {
	if err := r.selfTest(ctx, member.Name); err != nil {
		return err
	}
	uid, generation := nonce(), 1
	if left != nil && len(left.Entries) > 0 {
		generation += left.Entries[0].Generation
	}
	record := &Lineage{
		UID: uid, Generation: generation, State: Creating, Token: ClusterToken(uid, generation),
		Members: []Member{r.self(member, member.Member)},
	}
	return r.openGeneration(ctx, member, record, was)
}

// beginEmpty opens the next generation without any data.
func (r *Reconciler) beginEmpty(ctx context.Context, member plan.Etcd, now *Lineage, was store.Version) error {
	return r.openGeneration(ctx, member, r.nextGeneration(member, now, Creating, member.Member), was)
}

// nextGeneration returns the record of a new generation whose only member is on this node.
func (r *Reconciler) nextGeneration(member plan.Etcd, now *Lineage, state, name string) *Lineage {
	return &Lineage{
		UID: now.UID, Generation: now.Generation + 1, State: state, Token: ClusterToken(now.UID, now.Generation+1),
		Members: []Member{r.self(member, name)}, Rollback: now.Rollback, Store: now.Store, Origin: now.Origin,
	}
}

// openGeneration writes a record that lets this node start the first member, then writes the marker. If it is interrupted in between,
// the next pass finds a record without a marker and starts another generation.
func (r *Reconciler) openGeneration(ctx context.Context, member plan.Etcd, record *Lineage, was store.Version) error {
	if err := r.swap(ctx, member.Name, record, was); err != nil {
		return err
	}
	if err := r.Reports.Clear(member); err != nil {
		return err
	}
	return r.Disk.Mark(ctx, member, r.marker(record, record.Members[0].Name, true))
}

func (r *Reconciler) marker(record *Lineage, name string, fresh bool) datadir.Marker {
	return datadir.Marker{
		UID: record.UID, Generation: record.Generation, Member: name, Token: record.Token, Instance: r.Instance, Fresh: fresh,
	}
}

// start returns the configuration of a member that has its data. It also points the marker at this instance, in case the agent was
// interrupted right after recording the move in the lineage.
func (r *Reconciler) start(ctx context.Context, member plan.Etcd, marker datadir.Marker) ([]byte, error) {
	if marker.Instance != r.Instance {
		marker.Instance = r.Instance
		if err := r.Disk.Mark(ctx, member, marker); err != nil {
			return nil, err
		}
	}
	return r.config(member, marker, "existing", nil)
}

// claim records that a member's data is on this instance and is sound: it arrived on a volume, or it reappeared.
func (r *Reconciler) claim(ctx context.Context, member plan.Etcd, facts Facts, was store.Version) error {
	record := facts.Record.clone()
	mine := record.Named(facts.Found.Marker.Member)
	own := r.self(member, mine.Name)
	own.Learner, own.PeerURL, own.ID = mine.Learner, mine.PeerURL, mine.ID // keep the peer URL from etcd's member list
	*mine = own
	if former := find(record.Former, func(m Member) bool { return m.Name == mine.Name }); former != nil {
		former.Instance, former.Address, former.Lost = mine.Instance, mine.Address, ""
	}
	if err := r.swap(ctx, member.Name, record, was); err != nil {
		return err
	}
	marker := *facts.Found.Marker
	marker.Instance = r.Instance
	if err := r.Disk.Mark(ctx, member, marker); err != nil {
		return err
	}
	return r.Reports.Clear(member)
}

// reportLost records that this instance's data is lost. It records that on the local disk first, so that a volume that turns up later
// cannot be started without another compare-and-swap.
func (r *Reconciler) reportLost(ctx context.Context, member plan.Etcd, now *Lineage, was store.Version) error {
	record := now.clone()
	for _, members := range [][]Member{record.Members, record.Former} {
		if mine := find(members, func(m Member) bool { return m.Instance == r.Instance }); mine != nil {
			mine.Lost, mine.Position = "disk", nil
		}
	}
	if err := r.Reports.Set(member, "the data of its member is not here"); err != nil {
		return err
	}
	return r.swap(ctx, member.Name, record, was)
}

// recordPosition writes this node's log position to the record.
func (r *Reconciler) recordPosition(ctx context.Context, member plan.Etcd, facts Facts, was store.Version) error {
	record := facts.Record.clone()
	at := facts.Found.Position
	at.Behind = (&assessment{Facts: facts}).behind()
	record.Named(facts.Found.Marker.Member).Position = &at
	if err := r.Reports.Set(member, fmt.Sprintf("at term %d, index %d, without a quorum", at.Term, at.Index)); err != nil {
		return err
	}
	return r.swap(ctx, member.Name, record, was)
}

// restore starts a new generation from a backup or, once the generation is recorded, builds its data.
func (r *Reconciler) restore(ctx context.Context, member plan.Etcd, facts Facts, was store.Version) error {
	record := facts.Record
	if s := (&assessment{Facts: facts}); record.State != Restoring || !s.holds() || !s.fresh() {
		next := r.nextGeneration(member, record, Restoring, member.Member)
		next.Backup = record.restoreOrder(facts.Backups.Entries)[0].ID
		return r.openGeneration(ctx, member, next, was)
	}
	entries, err := r.Query.Backups(ctx, member.Name)
	if err != nil {
		return again("the backups cannot be listed: %v", err)
	}
	// This generation has not served yet, so it cannot have valid backups.
	entries = slices.DeleteFunc(entries, func(e backup.Entry) bool { return e.Generation >= record.Generation })
	err = r.build(ctx, member, record, Build{Marker: *facts.Found.Marker, Backups: record.restoreOrder(entries)})
	if facts.Expendable && errors.Is(err, ErrNothingToBuild) {
		r.Logger.Warn("no backup can be restored: events begin empty", "etcd", member.Name)
		return r.beginEmpty(ctx, member, record, was)
	}
	return err
}

// rescue starts a new generation from this node's data or, once the generation is recorded, builds its data.
func (r *Reconciler) rescue(ctx context.Context, member plan.Etcd, facts Facts, was store.Version) error {
	record := facts.Record
	if s := (&assessment{Facts: facts}); record.State != Rescuing || !s.holds() {
		next := r.nextGeneration(member, record, Rescuing, facts.Found.Marker.Member)
		s := &assessment{Facts: facts}
		next.Former, next.FormerGeneration = record.rescuers(s.gone), facts.Found.Marker.Generation
		if record.State == Rescuing {
			next.Former = record.Former
		}
		if s.behind() { // the stale data could serve on its own, so require a compare-and-swap before it starts again
			marker := *facts.Found.Marker
			marker.Instance = ""
			if err := r.Disk.Mark(ctx, member, marker); err != nil {
				return err
			}
		}
		if err := r.swap(ctx, member.Name, next, was); err != nil {
			return err
		}
		return r.Reports.Clear(member) // the reported position belongs to the previous generation
	}
	entries, err := r.Query.Backups(ctx, member.Name)
	if err != nil {
		return again("the backups cannot be listed: %v", err)
	}
	request := Build{Marker: r.marker(record, record.Members[0].Name, true), Own: true}
	if record.Rollback != nil && record.Rollback.Generation == record.FormerGeneration {
		request.Rollback = record.rollbackBackup(entries)
	}
	// Only backups of the rescued generation can be ahead of the local data.
	request.Backups = slices.DeleteFunc(entries, func(e backup.Entry) bool { return e.Generation != record.FormerGeneration })
	err = r.build(ctx, member, record, request)
	if errors.Is(err, ErrNothingToBuild) {
		return r.reportLost(ctx, member, record, was) // another survivor takes over, or a master restores a backup
	}
	return err
}

// build creates the data directory. If another generation starts meanwhile, the next pass detects that before etcd is started.
func (r *Reconciler) build(ctx context.Context, member plan.Etcd, record *Lineage, request Build) error {
	if record.Origin != nil {
		request.Origin = *record.Origin
	}

	defer progress.Waiting(ctx, "etcd "+member.Name+": data", "the data of generation "+fmt.Sprint(request.Marker.Generation))()
	start := time.Now()
	r.recordDataMove(member)
	built, err := r.Disk.Build(ctx, member, request)
	if errors.Is(err, ErrNothingToBuild) {
		return reasons.Fail(reasons.EtcdBlocked, hintBackup, err)
	}
	if err != nil {
		if ctx.Err() != nil {
			return err
		}
		return again("%v", err)
	}
	r.compareWithClosure(ctx, member.Name, request, &built)
	for _, warning := range built.Warnings {
		r.Logger.Warn("etcd data", "etcd", member.Name, "warning", warning)
	}
	r.Logger.Info("etcd data built", "etcd", member.Name, "backup", built.Backup, "revision", built.Revision)
	if r.OnBuilt != nil {
		r.OnBuilt(member, request, built, time.Since(start))
	}
	return nil
}

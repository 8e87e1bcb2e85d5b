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
	"rekindle/agent/progress"
	"rekindle/agent/reasons"
	"rekindle/agent/store"
)

// self returns the record entry for this node's member, with the given name.
func (k *Reconciler) self(member plan.Etcd, name string) Member {
	return Member{
		Name: name, Instance: k.Instance, Address: member.Address,
		PeerURL: member.PeerURLOf(name), ClientURL: member.ClientURLOf(name),
	}
}

// create writes the first record of a new cluster.
func (k *Reconciler) create(ctx context.Context, member plan.Etcd, was store.Version) error {
	if err := k.selfTest(ctx, member.Name); err != nil {
		return err
	}
	uid := nonce()
	record := &Lineage{
		UID: uid, Generation: 1, State: Creating, Token: ClusterToken(uid, 1),
		Members: []Member{k.self(member, member.Member)},
	}
	return k.openGeneration(ctx, member, record, was)
}

// nextGeneration returns the record of a new generation whose only member is on this node.
func (k *Reconciler) nextGeneration(member plan.Etcd, now *Lineage, state, name string) *Lineage {
	return &Lineage{
		UID: now.UID, Generation: now.Generation + 1, State: state, Token: ClusterToken(now.UID, now.Generation+1),
		Members: []Member{k.self(member, name)}, Rollback: now.Rollback,
	}
}

// openGeneration writes a record that lets this node start the first member, then writes the marker. If it is interrupted in between,
// the next pass finds a record without a marker and starts another generation.
func (k *Reconciler) openGeneration(ctx context.Context, member plan.Etcd, record *Lineage, was store.Version) error {
	if err := k.swap(ctx, member.Name, record, was); err != nil {
		return err
	}
	if err := k.Notes.Clear(member); err != nil {
		return err
	}
	return k.Disk.Mark(ctx, member, k.marker(record, record.Members[0].Name, true))
}

func (k *Reconciler) marker(record *Lineage, name string, fresh bool) datadir.Marker {
	return datadir.Marker{
		UID: record.UID, Generation: record.Generation, Member: name, Token: record.Token, Instance: k.Instance, Fresh: fresh,
	}
}

// start returns the configuration of a member that has its data. It also points the marker at this instance, in case the agent was
// interrupted right after recording the move in the lineage.
func (k *Reconciler) start(ctx context.Context, member plan.Etcd, marker datadir.Marker) ([]byte, error) {
	if marker.Instance != k.Instance {
		marker.Instance = k.Instance
		if err := k.Disk.Mark(ctx, member, marker); err != nil {
			return nil, err
		}
	}
	return k.config(member, marker, "existing", nil)
}

// claim records that a member's data is on this instance and is sound: it arrived on a volume, or it reappeared.
func (k *Reconciler) claim(ctx context.Context, member plan.Etcd, facts Facts, was store.Version) error {
	record := facts.Record.clone()
	mine := record.Named(facts.Found.Marker.Member)
	own := k.self(member, mine.Name)
	own.Learner, own.PeerURL, own.ID = mine.Learner, mine.PeerURL, mine.ID // keep the peer URL from etcd's member list
	*mine = own
	if former := find(record.Former, func(m Member) bool { return m.Name == mine.Name }); former != nil {
		former.Instance, former.Address, former.Lost = mine.Instance, mine.Address, ""
	}
	if err := k.swap(ctx, member.Name, record, was); err != nil {
		return err
	}
	marker := *facts.Found.Marker
	marker.Instance = k.Instance
	if err := k.Disk.Mark(ctx, member, marker); err != nil {
		return err
	}
	return k.Notes.Clear(member)
}

// reportLost records that this instance's data is lost. It writes the local note first, so that a volume that turns up later cannot be
// started without another compare-and-swap.
func (k *Reconciler) reportLost(ctx context.Context, member plan.Etcd, now *Lineage, was store.Version) error {
	record := now.clone()
	for _, members := range [][]Member{record.Members, record.Former} {
		if mine := find(members, func(m Member) bool { return m.Instance == k.Instance }); mine != nil {
			mine.Lost, mine.Position = "disk", nil
		}
	}
	if err := k.Notes.Set(member, "the data of its member is not here"); err != nil {
		return err
	}
	return k.swap(ctx, member.Name, record, was)
}

// recordPosition writes this node's log position to the record.
func (k *Reconciler) recordPosition(ctx context.Context, member plan.Etcd, facts Facts, was store.Version) error {
	record := facts.Record.clone()
	at := facts.Found.Position
	at.Behind = (&assessment{Facts: facts}).behind()
	record.Named(facts.Found.Marker.Member).Position = &at
	if err := k.Notes.Set(member, fmt.Sprintf("at term %d, index %d, without a quorum", at.Term, at.Index)); err != nil {
		return err
	}
	return k.swap(ctx, member.Name, record, was)
}

// restore starts a new generation from a backup or, once the generation is recorded, builds its data.
func (k *Reconciler) restore(ctx context.Context, member plan.Etcd, facts Facts, was store.Version) error {
	record := facts.Record
	if s := (&assessment{Facts: facts}); record.State != Restoring || !s.holds() || !s.fresh() {
		next := k.nextGeneration(member, record, Restoring, member.Member)
		next.Backup = append(record.rollbackBackup(facts.Backups.Entries), facts.Backups.Entries...)[0].ID
		return k.openGeneration(ctx, member, next, was)
	}
	entries, err := k.Query.Backups(ctx, member.Name)
	if err != nil {
		return again("the backups cannot be listed: %v", err)
	}
	// This generation has not served yet, so it cannot have valid backups.
	entries = slices.DeleteFunc(entries, func(e backup.Entry) bool { return e.Generation >= record.Generation })
	return k.build(ctx, member, Build{Marker: *facts.Found.Marker, Backups: append(record.rollbackBackup(entries), entries...)})
}

// rescue starts a new generation from this node's data or, once the generation is recorded, builds its data.
func (k *Reconciler) rescue(ctx context.Context, member plan.Etcd, facts Facts, was store.Version) error {
	record := facts.Record
	if s := (&assessment{Facts: facts}); record.State != Rescuing || !s.holds() {
		next := k.nextGeneration(member, record, Rescuing, facts.Found.Marker.Member)
		s := &assessment{Facts: facts}
		next.Former, next.FormerGeneration = record.rescuers(s.gone), facts.Found.Marker.Generation
		if record.State == Rescuing {
			next.Former = record.Former
		}
		if s.behind() { // the stale data could serve on its own, so require a compare-and-swap before it starts again
			marker := *facts.Found.Marker
			marker.Instance = ""
			if err := k.Disk.Mark(ctx, member, marker); err != nil {
				return err
			}
		}
		if err := k.swap(ctx, member.Name, next, was); err != nil {
			return err
		}
		return k.Notes.Clear(member) // the reported position belongs to the previous generation
	}
	entries, err := k.Query.Backups(ctx, member.Name)
	if err != nil {
		return again("the backups cannot be listed: %v", err)
	}
	order := Build{Marker: k.marker(record, record.Members[0].Name, true), Own: true}
	if record.Rollback != nil && record.Rollback.Generation == record.FormerGeneration {
		order.Back = record.rollbackBackup(entries)
	}
	// Only backups of the rescued generation can be ahead of the local data.
	order.Backups = slices.DeleteFunc(entries, func(e backup.Entry) bool { return e.Generation != record.FormerGeneration })
	err = k.build(ctx, member, order)
	if errors.Is(err, ErrNothingToBuild) {
		return k.reportLost(ctx, member, record, was) // another survivor takes over, or a master restores a backup
	}
	return err
}

// build creates the data directory. If another generation starts meanwhile, the next pass detects that before etcd is started.
func (k *Reconciler) build(ctx context.Context, member plan.Etcd, order Build) error {
	defer progress.Waiting(ctx, "etcd "+member.Name+": data", "the data of generation "+fmt.Sprint(order.Marker.Generation))()
	start := time.Now()
	k.noteDataMove(member)
	built, err := k.Disk.Build(ctx, member, order)
	if errors.Is(err, ErrNothingToBuild) {
		return reasons.Fail(reasons.EtcdBlocked, hintBackup, err)
	}
	if err != nil {
		if ctx.Err() != nil {
			return err
		}
		return again("%v", err)
	}
	for _, warning := range built.Warnings {
		k.Logger.Warn("etcd data", "etcd", member.Name, "warning", warning)
	}
	k.Logger.Info("etcd data made", "etcd", member.Name, "backup", built.Backup, "revision", built.Revision)
	if k.OnBuilt != nil {
		k.OnBuilt(member, order, built, time.Since(start))
	}
	return nil
}

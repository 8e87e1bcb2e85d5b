package etcd

import (
	"errors"
	"fmt"
	"slices"

	"rekindle/agent/etcd/backup"
)

// Rollback is an operator's request to roll a cluster back to a backup. It follows the rescue protocol, so that no member serves the old
// data while the next generation starts: every remaining member stops and records its log position. Only then does one of them build the
// new generation from the backup, and set its own data aside.
type Rollback struct {
	Backup     string `json:"backup"`
	Generation int    `json:"generation"` // the generation that the rollback ends
}

// RollingBack reports whether a rollback is pending, in which case the members stop.
func (l *Lineage) RollingBack() bool {
	return l != nil && l.State == Running && l.Rollback != nil && l.Rollback.Generation == l.Generation
}

// rollbackBackup returns the backup chosen for the rollback, without its deltas. It returns nil if there was no rollback, or if a later
// generation already has a complete backup.
func (l *Lineage) rollbackBackup(entries []backup.Entry) []backup.Entry {
	if l.Rollback == nil || slices.ContainsFunc(entries, func(e backup.Entry) bool { return e.Complete && e.Generation > l.Rollback.Generation }) {
		return nil
	}
	for _, e := range entries {
		if e.ID == l.Rollback.Backup {
			e.Deltas = nil
			return []backup.Entry{e}
		}
	}
	return nil
}

// restoreOrder returns the backups in the order in which a restore tries them. If all since a rollback are corrupt, the rollback's backup
// comes before the newer ones that have the writes which the operator took back.
func (l *Lineage) restoreOrder(entries []backup.Entry) []backup.Entry {
	var since, before []backup.Entry
	for _, e := range entries {
		if l.Rollback != nil && e.Complete && e.Generation > l.Rollback.Generation {
			since = append(since, e)
		} else {
			before = append(before, e)
		}
	}
	return slices.Concat(since, l.rollbackBackup(before), before)
}

// RollBack returns the record that rolls the cluster back to a backup.
func RollBack(record *Lineage, to backup.Entry) (*Lineage, error) {
	switch {
	case record == nil:
		return nil, errors.New("the store has no lineage: see `rekindle etcd list`")
	case record.RollingBack():
		return nil, fmt.Errorf("the cluster is already rolling back to backup %s", record.Rollback.Backup)
	case record.State != Running:
		return nil, fmt.Errorf("the cluster is %s: wait until it runs", record.State)
	case record.HasForeign():
		return nil, errors.New("members of the old masters would not stop for it: retire them first")
	case !to.Complete:
		return nil, fmt.Errorf("backup %s is not complete", to.ID)
	}

	for _, m := range record.Members {
		if m.Instance == unknownInstance && m.Lost == "" {
			return nil, fmt.Errorf("member %s has no agent, so it would not stop for the rollback: stop its etcd, "+
				"find its ID with `etcdctl member list`, and run `etcdctl member remove ID`", m.Name)
		}
	}

	next := record.clone()
	next.Rollback = &Rollback{Backup: to.ID, Generation: record.Generation}
	return next, nil
}

// CancelRollback returns the record without a pending rollback, whose generation has not started yet. The members keep their data.
func CancelRollback(record *Lineage) (*Lineage, error) {
	if !record.RollingBack() {
		return nil, errors.New("no rollback is under way; to undo one that is done, roll back to the backup that was taken before it")
	}
	next := record.clone()
	next.Rollback = nil
	return next, nil
}

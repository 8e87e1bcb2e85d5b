package etcd

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"rekindle/agent/etcd/backup"
	"rekindle/agent/store/storekey"
)

// rollBack simulates an operator who rolls back to a random backup and sometimes cancels the rollback.
func (w *world) rollBack() {
	if w.record == nil || len(w.backups) == 0 {
		return
	}
	to := w.backups[w.rng.IntN(len(w.backups))]
	next, err := RollBack(w.record, to.Entry)
	if err != nil || !w.operates(next) {
		return
	}
	w.stats["rollbacks"]++
	w.tell("operator", "rolls back to %s", to.ID)
	if w.chance(0.2) {
		w.later(w.between(time.Second, time.Minute), func() {
			if next, err := CancelRollback(w.record); err == nil && w.operates(next) {
				w.tell("operator", "calls the rollback off")
			}
		})
	}
}

// operates writes the record as the operator and reports whether it succeeded.
func (w *world) operates(next *Lineage) bool {
	next.Holder.Nonce = nonce()
	data, err := next.encode()
	if err == nil {
		_, err = w.put("oper", storekey.Lineage(simCluster), data, etag(w.objects[storekey.Lineage(simCluster)]))
	}
	return err == nil
}

// undo is called when a generation is built from the rollback's backup. It marks all later writes, which must never reappear.
func (w *world) undo(order Build, made *state) {
	holds := made.holds()
	w.stats["undone"]++
	w.tell("", "generation %d is taken back to revision %d", order.Marker.Generation, holds.revision)
	for write := range w.acked {
		w.undone[write] = !holds.writes[write]
		if w.undone[write] {
			w.forgiven[write] = true
		}
	}
}

// seen returns the highest revision that a client may have read.
func (w *world) seen() (revision int64) {
	for _, n := range w.nodes {
		for _, data := range append(slices.Clone(n.volume.aside), n.volume.data) {
			if data != nil {
				revision = max(revision, data.holds().revision)
			}
		}
	}
	for _, b := range w.backups {
		revision = max(revision, b.holds.revision)
	}
	return revision
}

// One write to the record rolls all members of a running cluster back to a backup. No later write survives.
func TestRollBack(t *testing.T) {
	simulate(t, 1, quiet, func(w *world) {
		w.lived(3, 2*time.Minute)
		var first *saved
		w.locked(func() {
			first = w.backups[0]
			next, err := RollBack(w.record, first.Entry)
			if err != nil || !w.operates(next) {
				t.Fatalf("not written: %v", err)
			}
			w.want = 3
		})
		if !w.until(10*time.Minute, func() bool { return w.record.Generation == 2 && w.healed() == "" }) {
			t.Fatalf("not healed: %s", w.state())
		}
		w.locked(func() {
			holds := w.leaderOf(w.truth()).volume.data.holds()
			for write, undone := range w.undone {
				if undone && holds.writes[write] {
					t.Errorf("write %d is there again", write)
				}
			}
			if len(w.undone) == 0 || w.stats["undone"] != 1 {
				t.Errorf("undone: %v", w.undone)
			}
		})
	})
}

func TestRollBackRefuses(t *testing.T) {
	good := backup.Entry{ID: "1/x-5", Generation: 1, Complete: true}
	next, err := RollBack(cluster(1, "a", "b"), good)
	if err != nil || !next.RollingBack() {
		t.Fatalf("%+v, %v", next, err)
	}
	if _, err := RollBack(next, good); err == nil {
		t.Error("twice")
	}
	if off, err := CancelRollback(next); err != nil || off.RollingBack() {
		t.Errorf("called off: %v", err)
	}
	if _, err := CancelRollback(cluster(1, "a")); err == nil {
		t.Error("called off though there is none")
	}
	if _, err := RollBack(cluster(1, "a"), backup.Entry{ID: "1/x-5"}); err == nil {
		t.Error("to a backup that is not complete")
	}
}

// The command reads the lineage again after the confirmation, and it may be gone by then.
func TestRollBackWithoutLineage(t *testing.T) {
	if _, err := RollBack(nil, backup.Entry{Complete: true}); err == nil {
		t.Error("a rollback begins")
	}
	if _, err := CancelRollback(nil); err == nil {
		t.Error("a rollback is cancelled")
	}
}

// A member without an agent would never stop, and the others would wait for it with the API down.
func TestRollBackRefusesAMemberWithoutAnAgent(t *testing.T) {
	good := backup.Entry{ID: "1/x-5", Generation: 1, Complete: true}
	for lost, refuses := range map[string]bool{"": true, "operator": false} {
		record := cluster(1, "a", "b")
		record.Members[1].Instance, record.Members[1].Lost = unknownInstance, lost
		_, err := RollBack(record, good)
		if strings.Contains(fmt.Sprint(err), "etcdctl member remove") != refuses || (err != nil) != refuses {
			t.Errorf("lost %q: got %v, want a refusal with its remedy: %t", lost, err, refuses)
		}
	}
}

func TestARestoreTriesTheRollbacksBackupBeforeTheWritesThatWereTakenBack(t *testing.T) {
	entries := []backup.Entry{
		{ID: "since", Generation: 3, Complete: true},
		{ID: "taken back", Generation: 2, Complete: true},
		{ID: "chosen", Generation: 1, Complete: true},
	}
	record := Lineage{Rollback: &Rollback{Backup: "chosen", Generation: 2}}

	for skip, want := range [][]string{{"since", "chosen", "taken back", "chosen"}, {"chosen", "taken back", "chosen"}} {
		var got []string
		for _, e := range record.restoreOrder(entries[skip:]) {
			got = append(got, e.ID)
		}
		if !slices.Equal(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

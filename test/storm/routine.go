package storm

import (
	"errors"
	"fmt"
	"time"

	"rekindle/agent/etcd/backup"
	"rekindle/agent/status"
)

// routineWithin is how long a storm must last until each routine is overdue. Retention begins after keepAll.
const routineWithin = keepAll + 10*time.Minute

// Routine counts the work that only time causes. Each of the two note methods is for one goroutine.
type Routine struct {
	Renewals, TestRestores int
	Removals               int // of backups

	due      map[string]time.Time // by instance, when the first of its certificates is to be renewed
	restores map[time.Time]bool
	backups  map[string]bool // in the last listing
}

func (r *Routine) String() string {
	return fmt.Sprintf("%d renewals, %d test restores, %d backups removed", r.Renewals, r.TestRestores, r.Removals)
}

// noteStatus takes what a node says. It returns an error once for each test restore that has failed.
func (r *Routine) noteStatus(instance string, said *status.Status) (err error) {
	if r.due == nil {
		r.due, r.restores = map[string]time.Time{}, map[time.Time]bool{}
	}

	if len(said.Certificates) > 0 {
		next := said.Certificates[0].RenewAfter
		if due, known := r.due[instance]; known && next.After(due) && time.Now().After(due) {
			r.Renewals++
		}
		r.due[instance] = next
	}

	for _, e := range said.Etcd {
		if e.Drill == nil || r.restores[e.Drill.At] {
			continue
		}
		r.restores[e.Drill.At] = true
		r.TestRestores++
		if e.Drill.Failed != "" {
			err = fmt.Errorf("the test restore of %s on %s has failed: %s", e.Drill.Backup, instance, e.Drill.Failed)
		}
	}
	return err
}

// noteBackups takes a listing of the store.
func (r *Routine) noteBackups(all []backup.Entry) {
	gone := r.backups
	r.backups = map[string]bool{}
	for _, b := range all {
		r.backups[b.ID] = true
		delete(gone, b.ID)
	}
	r.Removals += len(gone)
}

// check returns an error if a storm of this length has not seen each routine.
func (r *Routine) check(length time.Duration) error {
	if length < routineWithin || min(r.Renewals, r.TestRestores, r.Removals) > 0 {
		return nil
	}
	return errors.New("a routine has never run: " + r.String())
}

package storm

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"rekindle/agent/etcd/backup"
	"rekindle/agent/status"
	"rekindle/test/storm/witness"
)

// routineWithin is how long a storm must last until each routine is overdue. Retention begins after keepAll.
const routineWithin = keepAll + 10*time.Minute

// Routine counts the work that only time causes. Each of the two note methods is for one goroutine.
type Routine struct {
	Renewals, TestRestores int
	Removals               int // of backups

	due      map[string]time.Time // by instance, when the first of its certificates is to be renewed
	restores map[time.Time]bool
	failures []witness.Observation // of test restores
	backups  map[string]bool       // in the last listing
}

func (r *Routine) String() string {
	return fmt.Sprintf("%d renewals, %d test restores, %d backups removed", r.Renewals, r.TestRestores, r.Removals)
}

// noteStatus takes what a node says.
func (r *Routine) noteStatus(instance string, said *status.Status) {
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
			took := time.Duration(e.Drill.Seconds * float64(time.Second))
			span := witness.Span{From: time.Now().Add(-took), To: time.Now()} // the node's clock may have jumped
			r.failures = append(r.failures, witness.Observation{Span: span, Witness: "the test restore on " + instance, Error: e.Drill.Failed})
		}
	}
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

// check returns an error if a test restore has failed without a fault, or if a storm of this length has not seen each hurried routine.
func (r *Routine) check(world Traits, length time.Duration, fronts []Passage) error {
	hasCause := func(o witness.Observation) bool {
		return slices.ContainsFunc(fronts, func(p Passage) bool { return !p.Planned && p.Overlaps(o.Span) })
	}
	err := witness.Complaint(slices.DeleteFunc(slices.Clone(r.failures), hasCause))

	lacks := func(trait string, count int) bool { return count == 0 && world.Has(trait, "hurried") }
	lacksOne := lacks("certificates", r.Renewals) || lacks("drills", r.TestRestores) || lacks("backups", r.Removals)
	if length >= routineWithin && lacksOne {
		err = errors.Join(err, errors.New("a routine has never run: "+r.String()))
	}
	return err
}

package storm

import (
	"context"
	"fmt"
	"slices"
	"time"

	"rekindle/agent/etcd/backup"
	"rekindle/agent/status"
	"rekindle/test/storm/witness"
)

// An event that relies on the store shows most when the store is behind. Two such faults seldom meet by chance, so schedules pair them.

const (
	stuckLeader = "stuck-leader"
	// storedWithin is how long the store may stand still while only the leader's agent is down: docs/explanations/etcd.md.
	storedWithin = time.Minute
	// lastUpload is how long an upload of a killed agent may still arrive.
	lastUpload = 3 * time.Second
	// stuckAlone is how long the leader's agent is stuck before the front's other events begin.
	stuckAlone = storedWithin + 10*time.Second
	// stuckBeyond is how long it stays so after the event that relies on the store has begun.
	stuckBeyond = 5 * time.Second
)

// withStuckLeader begins a front with stuck-leader, if it has an event that relies on the store. A third of those stay alone.
func (f Front) withStuckLeader() Front {
	at := slices.IndexFunc(f, func(e Event) bool { return kindOf(e).needsStore && e.Pick%3 != 0 })
	if at < 0 {
		return f
	}

	paired := Front{{Kind: stuckLeader, Length: stuckAlone + f[at].After + stuckBeyond}}
	for _, e := range f {
		e.After += stuckAlone
		paired = append(paired, e)
	}
	return paired
}

// stickLeader keeps the agent of etcd's leader from starting, since one that only fails to boot still takes backups. Of several
// masters, the others have to store the writes meanwhile.
func stickLeader(ctx context.Context, s *storm, h *Happening) error {
	id, found := s.leader()
	if !found {
		return errLeftOut
	}
	h.note(id)

	behind := s.HoldAgent(ctx, id, true)
	stuck, cancel := context.WithTimeout(ctx, h.Length)
	defer cancel()
	if behind == nil && s.traits.masters() > 1 && h.Length >= stuckAlone {
		behind = s.checkStoring(ctx)
	}
	<-stuck.Done()

	if !slices.ContainsFunc(s.Nodes(), func(n witness.Node) bool { return n.ID == id }) {
		return behind // another event has ended the machine, and a boot releases the agent
	}
	if err := s.HoldAgent(ctx, id, false); err != nil {
		h.note(err.Error())
	}
	return behind
}

// leader returns the instance whose agent says that it leads the main cluster.
func (s *storm) leader() (id string, found bool) {
	leads := func(e status.Etcd) bool { return e.Cluster == "main" && e.Leads }
	for _, n := range s.Nodes() {
		if said, err := n.Status(); err == nil && slices.ContainsFunc(said.Etcd, leads) {
			return n.ID, true
		}
	}
	return "", false
}

// checkStoring returns an error if the store gets none of the witnesses' writes for storedWithin.
func (s *storm) checkStoring(ctx context.Context) error {
	pass(ctx, lastUpload)
	before, err := s.storedRevision(ctx)
	if err != nil {
		return err
	}

	pass(ctx, storedWithin)
	after, err := s.storedRevision(ctx)
	if err == nil && after <= before {
		err = fmt.Errorf("the store has stayed at revision %d for %s, although only the leader's agent is down", before, storedWithin)
	}
	return err
}

// storedRevision returns the last revision that a restore would have.
func (s *storm) storedRevision(ctx context.Context) (last int64, err error) {
	all, err := backup.List(ctx, s.records, "main")
	for _, b := range all {
		if b.Complete {
			last = max(last, b.Reaches())
		}
	}
	return last, err
}

package etcd

import (
	"cmp"
	"maps"
	"sync"
	"sync/atomic"
	"time"

	"rekindle/agent/plan"
	"rekindle/agent/store"
)

// Memory is the state that an agent's reconcilers keep between passes. It outlives a boot attempt.
type Memory struct {
	mu       sync.Mutex
	clusters map[string]*clusterMemory // by cluster
	// missing are the instances that EC2 does not find.
	missing map[string]absence
	// ending has since when instances have been seen shutting down.
	ending  map[string]time.Time
	isAlive func(instance string) (alive, known bool)
	leaving atomic.Bool // see HoldBack
}

// SetLivenessCheck sets a second source of liveness, such as gossip. An instance that it sees is not gone just because EC2 cannot find it.
func (m *Memory) SetLivenessCheck(isAlive func(instance string) (alive, known bool)) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.isAlive = isAlive
}

// liveness asks that source. known is false without one.
func (m *Memory) liveness(instance string) (alive, known bool) {
	m.mu.Lock()
	isAlive := m.isAlive
	m.mu.Unlock()
	if isAlive == nil {
		return false, false
	}
	return isAlive(instance)
}

// memory returns the shared Memory if there is one, or else the reconciler's own.
func (r *Reconciler) memory() *Memory {
	return cmp.Or(r.Memory, &r.own)
}

type clusterMemory struct {
	read       *Lineage  // the record as last read; nil after a write
	readAt     time.Time // when that read or write began
	version    store.Version
	since      time.Time               // when the record was first seen at that version
	leaderless time.Time               // when the leader was lost; zero: there is a leader
	gone       map[[2]string]time.Time // when a member was first known to be gone, by name and instance
	halts      int                     // how often a guard stopped etcd
	haltedAt   time.Time
	haltReason string // the reason for the last halt
	dataMoves  int    // how often the reconciler set the data aside or rebuilt it
	successor  *Successor
	instances  *Instances // EC2's last answer; nil if it gave none
}

// of calls use with a cluster's state while holding the lock.
func (m *Memory) of(cluster string, use func(*clusterMemory)) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.clusters == nil {
		m.clusters = map[string]*clusterMemory{}
	}
	w := m.clusters[cluster]
	if w == nil {
		w = new(clusterMemory)
		m.clusters[cluster] = w
	}
	use(w)
}

// goneFor returns how long this node has known that a member is gone. The first call starts the timer.
func (r *Reconciler) goneFor(cluster string, m Member) (d time.Duration) {
	r.memory().of(cluster, func(w *clusterMemory) {
		if w.gone == nil {
			w.gone = map[[2]string]time.Time{}
		}
		at := [2]string{m.Name, m.Instance}
		if w.gone[at].IsZero() {
			w.gone[at] = time.Now()
		}
		d = time.Since(w.gone[at])
	})
	return d
}

// resetGoneTimers drops the timers of goneFor for members that the record no longer lists, and for members that have come back.
func (r *Reconciler) resetGoneTimers(cluster string, record *Lineage, states Instances) {
	r.memory().of(cluster, func(w *clusterMemory) {
		maps.DeleteFunc(w.gone, func(at [2]string, _ time.Time) bool {
			m := record.Named(at[0])
			if m == nil || m.Instance != at[1] {
				return true
			}
			return m.Lost == "" && m.Instance != unknownInstance && !states.Gone[m.Instance]
		})
	})
}

// stuck reports whether the record's membership change has made no progress for stuckAfter. record may be nil.
func (r *Reconciler) stuck(cluster string, record *Lineage, version store.Version) bool {
	return r.unchangedFor(cluster, version) >= stuckAfter && record != nil && record.Change != nil
}

// recordDataMove records that the member's data is about to be moved.
func (r *Reconciler) recordDataMove(member plan.Etcd) {
	r.memory().of(member.Name, func(w *clusterMemory) { w.dataMoves++ })
}

// dataMoves returns how often recordDataMove was called.
func (r *Reconciler) dataMoves(member plan.Etcd) (times int) {
	r.memory().of(member.Name, func(w *clusterMemory) { times = w.dataMoves })
	return times
}

// HaltedAt returns when a guard last stopped the member of a cluster, or the zero time.
func (m *Memory) HaltedAt(cluster string) (at time.Time) {
	m.of(cluster, func(w *clusterMemory) { at = w.haltedAt })
	return at
}

// halted returns how often a guard has stopped the member, and the most recent reason.
func (r *Reconciler) halted(member plan.Etcd) (times int, why string) {
	r.memory().of(member.Name, func(w *clusterMemory) { times, why = w.halts, w.haltReason })
	return times, why
}

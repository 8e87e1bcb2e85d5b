package status

import (
	"slices"
	"strings"
	"time"
)

// Etcd is this node's view of an etcd cluster in which it runs a member.
type Etcd struct {
	Cluster string `json:"cluster"` // main or events
	// The last decision about this node's member, from agent/etcd's decision table, and its reason.
	Verdict string    `json:"verdict"`
	Row     string    `json:"row"`
	Why     string    `json:"why"`
	Hint    string    `json:"hint,omitempty"` // what the operator can do
	Decided time.Time `json:"decided"`        // when Row last changed

	Lineage *EtcdLineage `json:"lineage,omitempty"`
	Member  string       `json:"member,omitempty"` // this node's
	Data    string       `json:"data"`             // empty, sound, torn or busy
	Members []EtcdMember `json:"members"`          // as the lineage lists them

	// Leads is true if this node's member is the leader, so that this agent maintains the cluster. Alarms, member health, the comparison,
	// Backup and Delta are known only on the leader. Recorder sets Led, and clears those fields when leadership ends.
	Leads  bool      `json:"leads"`
	Led    time.Time `json:"led,omitzero"` // when leadership began
	Alarms []string  `json:"alarms"`
	// Equal is the result of the last hash comparison between the members, or empty if there was none yet.
	Equal    string    `json:"equal,omitempty"` // equal, differs: <who>, or why it could not be compared
	Compared time.Time `json:"compared,omitzero"`

	Backup *EtcdBackup `json:"backup,omitempty"` // only on the leader's node
	Delta  *EtcdDelta  `json:"delta,omitempty"`  // likewise
	Drill  *EtcdDrill  `json:"drill,omitempty"`  // the last drill that this node ran, or read about as leader
	Built  *EtcdBuilt  `json:"built,omitempty"`  // the source of the current data, if this node built it
	Aside  []EtcdAside `json:"aside"`            // data that was set aside here, oldest first

	NoRoom        string `json:"noRoom,omitempty"`        // why the disk is, or will soon be, too small for a rescue
	HistoryFailed string `json:"historyFailed,omitempty"` // why the last round of joining deltas failed
}

// EtcdLineage is the record in the store.
type EtcdLineage struct {
	UID        string `json:"uid"`
	Generation int    `json:"generation"`
	State      string `json:"state"`
	Holder     string `json:"holder"`           // the instance that wrote last
	Change     string `json:"change,omitempty"` // the change of membership under way
	Unknown    string `json:"unknown,omitempty"`
	Unfenced   string `json:"unfenced,omitempty"` // the store before a failover, while masters could still run on it
}

// EtcdMember is one member.
type EtcdMember struct {
	Name     string `json:"name"`
	Instance string `json:"instance"`
	Address  string `json:"address,omitempty"`
	Learner  bool   `json:"learner,omitempty"`
	Lost     string `json:"lost,omitempty"`
	// Only the leader's node queries the following fields.
	Health  string `json:"health,omitempty"` // ok, or the problem; empty if not queried
	Version string `json:"version,omitempty"`
	DBSize  int64  `json:"dbSize,omitempty"` // bytes
	InUse   int64  `json:"inUse,omitempty"`  // bytes of DBSize in use
	Quota   int64  `json:"quota,omitempty"`  // bytes
}

// LearnerCluster returns an etcd cluster in which this node's member is still a learner, or "" if the readable lineages show none.
func (s *Status) LearnerCluster() string {
	for _, e := range s.Etcd {
		for _, m := range e.Members {
			if m.Name == e.Member && m.Learner {
				return e.Cluster
			}
		}
	}
	return ""
}

// EtcdBackup describes the newest valid full backup and the result of the last attempt. It is nil where no backups are taken.
type EtcdBackup struct {
	// Interval is the time between backups, in seconds. It persists until an edit sets another value or leadership ends.
	Interval float64   `json:"interval,omitempty"`
	ID       string    `json:"id,omitempty"`
	Taken    time.Time `json:"taken,omitzero"`
	Revision int64     `json:"revision,omitempty"`
	Size     int64     `json:"size,omitempty"`   // bytes of the database
	Stored   int64     `json:"stored,omitempty"` // bytes in the store
	Count    int       `json:"count"`            // complete backups in the store
	Failed   string    `json:"failed,omitempty"` // why the last attempt failed
	FailedAt time.Time `json:"failedAt,omitzero"`
	Locked   bool      `json:"locked,omitempty"` // the last pruning could not delete what had expired
}

// EtcdDelta describes how far the stored deltas extend beyond the backup.
type EtcdDelta struct {
	// Interval is the time between deltas, in seconds. It persists like EtcdBackup.Interval.
	Interval float64   `json:"interval,omitempty"`
	Reaches  int64     `json:"reaches"`          // revision
	Proved   time.Time `json:"proved,omitzero"`  // everything written before is stored
	Held     int       `json:"held"`             // bytes not stored yet
	Failed   string    `json:"failed,omitempty"` // why the last upload failed
}

// EtcdDrill describes the last test restore.
type EtcdDrill struct {
	At       time.Time `json:"at"`
	Backup   string    `json:"backup"`
	Revision int64     `json:"revision,omitempty"`
	Seconds  float64   `json:"seconds,omitempty"`
	Failed   string    `json:"failed,omitempty"`
}

// EtcdBuilt describes a data directory that this node built.
type EtcdBuilt struct {
	At         time.Time `json:"at"`
	Generation int       `json:"generation"`
	Backup     string    `json:"backup,omitempty"` // empty: from its own data
	Revision   int64     `json:"revision"`
	Seconds    float64   `json:"seconds"`
	Closed     time.Time `json:"closed,omitzero"` // the last master stopped all writes then, and the data has them all
	Warnings   []string  `json:"warnings,omitempty"`
}

// EtcdAside describes data that etcd must not start on, and that was moved aside instead of deleted.
type EtcdAside struct {
	Path  string    `json:"path"`
	Since time.Time `json:"since"`
	Bytes int64     `json:"bytes"`
	Why   string    `json:"why,omitempty"`
}

// Values from agent/etcd's decision table that this package interprets.
const (
	etcdWait = "wait" // verdicts
	etcdStop = "stop"

	rowGone  = "run without record"
	rowCopy  = "run on copy"
	rowOlder = "run beside older record"
)

// Waits reports whether the member is blocked from starting until something changes, with or without the operator's help.
func (e *Etcd) Waits() bool { return e.Verdict == etcdWait || e.Verdict == etcdStop }

// Differs reports whether the last comparison found that members hold different data.
func (e *Etcd) Differs() bool { return strings.HasPrefix(e.Equal, "differs") }

// LocalMember returns this node's member, or nil if the lineage does not list it.
func (e *Etcd) LocalMember() *EtcdMember {
	if i := slices.IndexFunc(e.Members, func(m EtcdMember) bool { return m.Name == e.Member }); i >= 0 && e.Member != "" {
		return &e.Members[i]
	}
	return nil
}

// Member roles.
const (
	RoleVoter   = "voter"
	RoleLearner = "learner"
)

// Role returns RoleVoter or RoleLearner.
func (m *EtcdMember) Role() string {
	if m.Learner {
		return RoleLearner
	}
	return RoleVoter
}

// Healthy reports whether the member passed its last health check.
func (m *EtcdMember) Healthy() bool { return m.Health == "ok" }

// StoredUntil returns the time up to which all writes are in the store, or zero if none are.
func (e *Etcd) StoredUntil() time.Time {
	var until time.Time
	if e.Backup != nil && e.Backup.ID != "" {
		until = e.Backup.Taken
	}
	if e.Delta != nil && e.Delta.Proved.After(until) {
		until = e.Delta.Proved
	}
	return until
}

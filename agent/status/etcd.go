package status

import (
	"slices"
	"strings"
	"time"
)

// Etcd is this node's view of an etcd cluster in which it runs a member.
type Etcd struct {
	Cluster string `json:"cluster"` // `main` or `events`
	// Verdict is what the agent last decided for this node's member, such as `start` (it may run), `join`, `restore`, `wait`
	// or `stop` (only an operator can help).
	Verdict string    `json:"verdict"`
	Row     string    `json:"row"`            // the decision, normally `running`; see docs/reference/etcd-decisions.md
	Why     string    `json:"why"`            // the reason for the decision
	Hint    string    `json:"hint,omitempty"` // what to do; absent if no action is needed
	Decided time.Time `json:"decided"`        // when the decision last changed
	// Command is what to run on this node, if `hint` ends with "run".
	Command string `json:"command,omitempty"`

	Lineage *EtcdLineage `json:"lineage,omitempty"`
	Member  string       `json:"member,omitempty"` // the name of this node's member
	Data    string       `json:"data"`             // its data: `empty`, `sound`, `torn`, or `busy` while etcd runs
	Members []EtcdMember `json:"members"`          // the members, as the lineage record lists them
	// StandsBy is true while this node's member is the only voter's successor. It stays a learner until that voter leaves.
	StandsBy bool `json:"standsBy,omitempty"`

	// Leads is true if this node's member is the leader, so that this agent maintains the cluster.
	//
	// Recorder sets Led, and clears the fields that only the leader knows when leadership ends.
	Leads  bool      `json:"leads"`
	Led    time.Time `json:"led,omitzero"` // when leadership began
	Alarms []string  `json:"alarms"`       // etcd's alarms, with what to do; only on the leader
	// Equal is whether all members hold the same data: `equal`, `differs: ...`, or why they could not be compared; only on
	// the leader.
	Equal    string    `json:"equal,omitempty"`
	Compared time.Time `json:"compared,omitzero"` // when the members were last compared

	Backup *EtcdBackup `json:"backup,omitempty"` // full backups; only on the leader, and if they are enabled
	Delta  *EtcdDelta  `json:"delta,omitempty"`  // the deltas since the backup; only on the leader, and if they are enabled
	Drill  *EtcdDrill  `json:"drill,omitempty"`  // the last test restore that this node ran, or read about as leader
	Built  *EtcdBuilt  `json:"built,omitempty"`  // the source of the data, if this node built it since its agent started
	// Aside is data that was set aside on this node instead of being started, oldest first. The agent deletes it after 30
	// days if a newer backup exists, but always keeps the data that was set aside last.
	Aside []EtcdAside `json:"aside"`

	// Restorable is whether the store can restore this generation of `main`: `yes`, `disabled`, `unknown` without the lineage
	// record, or why not. It is absent for up to a minute, while the node waits for the first backup.
	Restorable string `json:"restorable,omitempty"`

	NoRoom        string `json:"noRoom,omitempty"`        // why the disk is, or will soon be, too small for a rescue
	HistoryFailed string `json:"historyFailed,omitempty"` // why deltas could not be joined into the history last time
}

// EtcdLineage is the lineage record in the store, if there is one. See docs/reference/lineage.md.
type EtcdLineage struct {
	UID        string `json:"uid"`                // the lineage's ID, which is set when the cluster is created
	Generation int    `json:"generation"`         // grows with every take-over, restore and rescue
	State      string `json:"state"`              // `creating`, `restoring`, `rescuing` or `running`
	Holder     string `json:"holder"`             // the instance that wrote last
	Change     string `json:"change,omitempty"`   // the change of membership under way
	Unknown    string `json:"unknown,omitempty"`  // why it cannot be read now; the other keys then have the last values read
	Unfenced   string `json:"unfenced,omitempty"` // the store before a failover, while masters could still run on it
}

// EtcdMember is one member.
type EtcdMember struct {
	Name     string `json:"name"`              // the member's name
	Instance string `json:"instance"`          // the instance that it runs on
	Address  string `json:"address,omitempty"` // its address
	Learner  bool   `json:"learner,omitempty"` // it has no vote yet
	Lost     string `json:"lost,omitempty"`    // who reported its data as permanently lost: `disk` or `operator`
	Health   string `json:"health,omitempty"`  // `ok`, or what is wrong; this key and those below only on the leader
	Version  string `json:"version,omitempty"` // its version of etcd
	DBSize   int64  `json:"dbSize,omitempty"`  // bytes of its database, which the quota counts
	InUse    int64  `json:"inUse,omitempty"`   // bytes that a defragmentation would leave
	Quota    int64  `json:"quota,omitempty"`   // bytes at which it rejects writes
}

// LearnerCluster returns an etcd cluster in which this node's member is still a learner and does not stand by. It returns "" if the
// readable lineages show none.
func (s *Status) LearnerCluster() string {
	for _, e := range s.Etcd {
		for _, m := range e.Members {
			if m.Name == e.Member && m.Learner && !e.StandsBy {
				return e.Cluster
			}
		}
	}
	return ""
}

// EtcdBackup describes the newest valid full backup and the result of the last attempt. It is nil where no backups are taken.
type EtcdBackup struct {
	// Interval is the longest time between two full backups, in seconds.
	//
	// It persists until an edit sets another value or leadership ends.
	Interval float64   `json:"interval,omitempty"`
	ID       string    `json:"id,omitempty"`       // the newest complete backup of this generation, if there is one
	Taken    time.Time `json:"taken,omitzero"`     // when it was taken
	Revision int64     `json:"revision,omitempty"` // its revision
	Size     int64     `json:"size,omitempty"`     // bytes of the database
	Stored   int64     `json:"stored,omitempty"`   // bytes in the store
	Count    int       `json:"count"`              // complete backups in the store, of all generations
	Failed   string    `json:"failed,omitempty"`   // why the last attempt failed; absent once one succeeds
	FailedAt time.Time `json:"failedAt,omitzero"`  // when it failed
	Locked   bool      `json:"locked,omitempty"`   // the last pruning could not delete what had expired
}

// EtcdDelta describes how far the stored deltas extend beyond the backup.
type EtcdDelta struct {
	// Interval is the time between two deltas, in seconds.
	//
	// It persists like EtcdBackup.Interval.
	Interval float64   `json:"interval,omitempty"`
	Reaches  int64     `json:"reaches"`          // the revision up to which everything is in the store
	Proved   time.Time `json:"proved,omitzero"`  // all earlier writes are stored; losing all masters would lose later ones
	Held     int       `json:"held"`             // bytes not stored yet
	Failed   string    `json:"failed,omitempty"` // why the last upload failed
}

// EtcdDrill describes the last test restore.
type EtcdDrill struct {
	At       time.Time `json:"at"`                 // when it ran
	Backup   string    `json:"backup"`             // the backup that was tested
	Revision int64     `json:"revision,omitempty"` // the revision that it reached
	Seconds  float64   `json:"seconds,omitempty"`  // how long it took
	Failed   string    `json:"failed,omitempty"`   // why it failed; absent if it passed
}

// EtcdBuilt describes a data directory that this node built.
type EtcdBuilt struct {
	At         time.Time `json:"at"`                 // when the data was built
	Generation int       `json:"generation"`         // for which generation
	Backup     string    `json:"backup,omitempty"`   // from which backup; absent if it was built from local data
	Revision   int64     `json:"revision"`           // the revision that it reached
	Seconds    float64   `json:"seconds"`            // how long that took
	Closed     time.Time `json:"closed,omitzero"`    // when the last master stopped all writes, if the data has them all
	Warnings   []string  `json:"warnings,omitempty"` // problems found, such as backups that were skipped
}

// EtcdAside describes data that etcd must not start on, and that was moved aside instead of deleted.
type EtcdAside struct {
	Path  string    `json:"path"`          // where the data is now
	Since time.Time `json:"since"`         // when it was set aside
	Bytes int64     `json:"bytes"`         // its size
	Why   string    `json:"why,omitempty"` // why it was set aside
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

// Values of Etcd.Restorable.
const (
	RestorableYes      = "yes"
	RestorableDisabled = "disabled"
	RestorableUnknown  = "unknown"
)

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

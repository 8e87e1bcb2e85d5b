package etcd

import (
	"time"

	"rekindle/agent/aws"
	"rekindle/agent/etcd/backup"
	"rekindle/agent/etcd/datadir"
	"rekindle/agent/etcd/peers"
)

// Facts are the observations about one etcd cluster at one moment. Facts that are not always needed stay nil until Decide requests them.
type Facts struct {
	Self  string        // this instance's id
	Store string        // the name of the store that this node reads
	Found datadir.Found // the state of the local data directory
	// Reported is set if this node recorded its data as lost, or recorded its log position, and has not withdrawn that.
	Reported bool
	// Leaderless is set if the local etcd is running and has had no leader for a while.
	Leaderless bool
	// Successor is the cluster that this node has seen running on etcd.replica, or nil.
	Successor *Successor

	// Expendable is set for the cluster Events, once this node's member of main is prepared.
	Expendable bool
	// OnlyMaster is set if the record is absent, and that of main lists no other instance.
	OnlyMaster bool

	// Record is the lineage. If RecordUnknown is set, it could not be read and may or may not exist.
	Record        *Lineage
	RecordUnknown error
	// Stuck is set if the record's membership change has made no progress for ten minutes, by this node's clock.
	Stuck bool

	Trace     *Trace
	Quorum    *Quorum
	Instances *Instances
	Backups   *Backups
	Seat      *Seat

	Overwritten *Overwritten
}

// ownRecord returns the record, or nil if it is older than the local data and so lists other members.
func (f Facts) ownRecord() *Lineage {
	hasData := f.Found.Marker != nil && f.Found.State != datadir.Empty
	if f.Record != nil && hasData && f.Found.Marker.Generation > f.Record.Generation {
		return nil
	}
	return f.Record
}

// Seat is what a quorum says about the member that runs here.
type Seat struct {
	Member *peers.Member // nil: no quorum answered, or it has no such member
}

// Trace reports whether a record or a backup exists or ever existed.
type Trace struct {
	Found   bool
	Awaited bool // all that was found says that the cluster exists elsewhere
	Unknown error
}

// Quorum reports whether a quorum responded. The lack of a response proves nothing.
type Quorum struct {
	Reachable bool
	Why       string // why no quorum was reached
	// Members is the leader's view of each member's log. It is empty if it was not needed or not available.
	Members []peers.Progress
}

// Instances holds the states of the members' instances, as reported by EC2.
type Instances struct {
	Gone       map[string]bool // terminated, or not found for long enough
	Terminated map[string]bool // the subset of Gone that EC2 reported as terminated; these never come back
	Stopped    map[string]bool
	// Recent marks instances that went away in the last few minutes, by this node's clock. Their volumes may be moving to other instances.
	Recent map[string]bool
	// Missing has, for the instances that EC2 does not find and that are not gone yet, for how long it has not.
	Missing map[string]time.Duration
	// States and Stuck only explain a wait. Stuck marks the instances that have been shutting down for aws.StuckAfter.
	States  map[string]aws.InstanceState
	Stuck   map[string]bool
	Unknown error
}

// Backups lists the candidates for a restore, best first.
type Backups struct {
	Entries []backup.Entry
	Unknown error
}

// AnyGeneration is higher than the generation of any backup.
const AnyGeneration = 1 << 30

// Need is a fact that is missing.
type Need string

// The facts that Decide can request.
const (
	NeedTrace     Need = "trace"
	NeedQuorum    Need = "quorum"
	NeedInstances Need = "instances"
	NeedBackups   Need = "backups"
	NeedSeat      Need = "seat"

	NeedOverwritten Need = "overwritten"
)

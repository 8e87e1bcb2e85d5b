package etcd

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"slices"
	"time"

	"rekindle/agent/etcd/backup"
	"rekindle/agent/etcd/datadir"
	"rekindle/agent/etcd/peers"
	"rekindle/agent/plan"
	"rekindle/agent/status/progress"
	"rekindle/agent/status/reasons"
	"rekindle/agent/store"
	"rekindle/agent/store/storekey"
)

// Disk is the member's directory. Every method may be interrupted at any point, and is then called again.
type Disk interface {
	// Inspect returns the state of the directory. An error implies nothing about the data.
	Inspect(ctx context.Context, member plan.Etcd) (datadir.Found, error)
	// Busy reports whether etcd is running on the data. It does not block.
	Busy(ctx context.Context, member plan.Etcd) (bool, error)
	// Gone reports whether the data is missing. It does not block.
	Gone(ctx context.Context, member plan.Etcd) (bool, error)
	// Mark writes the marker.
	Mark(ctx context.Context, member plan.Etcd, marker datadir.Marker) error
	// SetAside moves the data and the marker aside.
	SetAside(ctx context.Context, member plan.Etcd, why string) error
	// Build makes the data of a new generation's first member, and its marker.
	Build(ctx context.Context, member plan.Etcd, build Build) (Built, error)
}

// Build is a request to build a data directory.
type Build struct {
	Marker datadir.Marker // for the new data
	// Own builds from the local data of an older generation, unless a backup is ahead of it.
	Own bool
	// Backups are the candidates for a restore, best first. A corrupt one is skipped with a warning.
	Backups []backup.Entry
	// Rollback holds the backups for a rollback. They take precedence over the local data, even if it is newer.
	Rollback []backup.Entry
	// Origin says which generations ran on another store, with other Nodes.
	Origin Origin
}

// Built is the result of a Build.
type Built struct {
	Backup   string // what it was restored from; empty: own data
	Revision int64
	Reached  int64     // the revision of the backup with its deltas
	Closed   time.Time // of the Closure whose revision it has; zero if there is none
	Warnings []string
}

// ErrNothingToBuild means that neither the local data nor a backup could be used.
var ErrNothingToBuild = errors.New("neither own data nor a backup can be used")

// Queries fetches the remote facts that Decide requests.
type Queries struct {
	// Trace reports whether any object exists, or ever existed, under a prefix of the store.
	Trace func(ctx context.Context, prefix string) (bool, error)
	// Backups lists a cluster's backups, best restore candidate first.
	Backups func(ctx context.Context, cluster string) ([]backup.Entry, error)
	// Instances queries EC2 for instance states. It includes this instance in the query, and fails if EC2 does not find it.
	Instances func(ctx context.Context, ids []string) (Instances, error)
	// Written returns when a cluster's record or one of its backups was last written, by the store's clock; nil: unknown.
	Written func(ctx context.Context, cluster string) (time.Time, error)
	// Dial connects to running members.
	Dial func(ctx context.Context, member plan.Etcd, endpoints []peers.Endpoint) (peers.Cluster, error)
}

// Reconciler prepares the members of this node.
type Reconciler struct {
	Records  store.Records
	Disk     Disk
	Reports  Reports
	Query    Queries
	Instance string // this instance's id
	// Successors keeps what HeedReplica has found.
	Successors SuccessorFiles
	// Store and Region name the store behind Records. Without a name, no record counts as a copy.
	Store, Region string
	// NoBackups says that no agent stores writes, so a member that leaves waits for none.
	NoBackups bool
	// Path maps a path in the plan to the host path.
	Path func(path string) (string, error)
	// Halt stops etcd, whether it runs as a unit or as a static pod, and waits until it has exited.
	Halt func(ctx context.Context, member plan.Etcd) error
	// Hosts writes the lines that map the members' host names to addresses into the machine's hosts file.
	Hosts func(ctx context.Context, member plan.Etcd, lines []byte) error
	// HasLeader reports whether the local member has a leader; nil: assume that it does.
	HasLeader func(ctx context.Context, member plan.Etcd) bool
	// Promotion is asked before this node's learner becomes the second voter; nil: PromoteNow.
	Promotion func(ctx context.Context, member plan.Etcd, voter Member) Promotion
	// WaitHealthy returns once the member is healthy; nil: poll its metrics listener.
	WaitHealthy func(ctx context.Context, member plan.Etcd) error
	// OnBuilt, if not nil, is called after a generation's data has been built.
	OnBuilt func(member plan.Etcd, request Build, built Built, took time.Duration)
	Logger  *slog.Logger
	// Observe, if not nil, is called for every decision.
	Observe func(member plan.Etcd, facts Facts, action Action)

	// Memory is shared by an agent's successive reconcilers; nil: use a private one.
	Memory *Memory
	own    Memory

	random func(time.Duration) time.Duration // nil: rand.N; set by deterministic tests
}

// Prepare reconciles a member step by step and returns etcd's configuration file. It waits, until ctx ends, for conditions that may
// resolve by themselves, and fails with reasons.EtcdBlocked if the operator has to intervene.
func (r *Reconciler) Prepare(ctx context.Context, member plan.Etcd) ([]byte, error) {
	return r.PrepareAfter(ctx, member, func() bool { return true })
}

// PrepareAfter is Prepare for a node's second member. It takes no step that other nodes would have to wait for, and that any of them
// could take, before first reports that the first member is prepared. A node starts its members together, so two nodes that each held
// one cluster's record would wait for each other.
func (r *Reconciler) PrepareAfter(ctx context.Context, member plan.Etcd, first func() bool) ([]byte, error) {
	logged := ""
	var conflicted *store.Version // the record version on which the last write conflicted
	for {
		facts, version, err := r.observe(ctx, member)
		if err != nil {
			return nil, fmt.Errorf("etcd %s: %w", member.Name, err)
		}
		mayLead := first()
		if member.Name == Events && mayLead {
			facts.Expendable, facts.OnlyMaster = true, facts.Record == nil && r.isOnlyMaster(ctx)
		}
		if conflicted != nil && *conflicted == version {
			if err := r.wait(ctx, member.Name, spuriousConflict(member)); err != nil {
				return nil, err
			}
			conflicted = nil
			continue
		}
		action := r.decide(ctx, member, &facts)
		if slices.Contains([]Verdict{Create, TakeOver, Restore, Join, Stop}, action.Verdict) && !mayLead {
			action = Action{Verdict: Wait, Row: action.Row, Why: "this node's member of etcd main comes first"}
		}
		if action.Row+action.Why != logged {
			logged = action.Row + action.Why
			r.Logger.Info("etcd decision", "etcd", member.Name, "verdict", action.Verdict, "row", action.Row, "why", action.Why)
		}
		done, err := r.do(ctx, member, facts, version, action)
		switch {
		case errors.Is(err, store.ErrConflict):
			conflicted = &version // another writer won: decide again on its record
		case errors.Is(err, errAgain):
			if err := r.wait(ctx, member.Name, Action{Why: err.Error(), Hint: action.advice()}); err != nil {
				return nil, err
			}
		case err != nil:
			return nil, fmt.Errorf("etcd %s: %s: %w", member.Name, action.Verdict, err)
		case done != nil:
			return done, r.updateHosts(ctx, member, facts.ownRecord())
		}
	}
}

// spuriousConflict returns the action for a store that reports a write conflict but still returns the old record. Another write may be in
// flight, and may still fail.
func spuriousConflict(member plan.Etcd) Action {
	return Action{
		Why:  "the store refuses to write " + storekey.Lineage(member.Name) + " as if it had changed, but it has not",
		Hint: "check whether another master keeps writing it, and whether the store honours If-Match and If-None-Match",
	}
}

// decide gathers the facts that Decide requests until it reaches a verdict.
func (r *Reconciler) decide(ctx context.Context, member plan.Etcd, facts *Facts) Action {
	for {
		action := Decide(*facts)
		switch action.Need {
		case NeedTrace:
			if facts.Trace = r.trace(ctx, member); facts.Trace.Found {
				if _, _, err := ReadLineage(ctx, r.Records, member.Name); !errors.Is(err, store.ErrAbsent) {
					return Action{Verdict: Wait, Row: "create", Why: "another master has just written the record"}
				}
			}
		case NeedQuorum:
			var states *Instances
			if facts.Quorum, states = r.quorum(ctx, member, *facts); states != nil {
				facts.Instances = states
			}
		case NeedInstances:
			facts.Instances = r.instances(ctx, member.Name, facts.Record)
		case NeedBackups:
			facts.Backups = r.backups(ctx, member.Name)
			if r.overtaken(ctx, member.Name, *facts) {
				return Action{Verdict: Wait, Row: "wait holder", Why: "another master has just written the record"}
			}
		case NeedOverwritten:
			facts.Overwritten = r.overwritten(ctx, member.Name)
		case NeedSeat:
			facts.Seat = r.seat(ctx, member, facts.Found.Marker.Member)
		default:
			if action.Verdict == Join {
				action = r.explainJoin(member.Name, *facts, action)
			}
			if r.Observe != nil {
				r.Observe(member, *facts, action)
			}
			return action
		}
	}
}

// errAgain means that a step cannot be done now and should be retried after a pause.
var errAgain = errors.New("not yet")

func again(format string, args ...any) error {
	return fmt.Errorf("%w: "+format, append([]any{errAgain}, args...)...)
}

// do takes one step. It returns etcd's configuration file once that is known.
func (r *Reconciler) do(ctx context.Context, member plan.Etcd, facts Facts, was store.Version, action Action) ([]byte, error) {
	if r.heldBack(action.Verdict) {
		return nil, again("this node stays out of the cluster, because its instance is about to shut down")
	}
	switch action.Verdict {
	case SetAside, Report, Position: // systemd or the kubelet must not restart etcd while its data is being handled
		if err := r.Halt(ctx, member); err != nil {
			return nil, err
		}
	}
	switch action.Verdict {
	case Start:
		return r.start(ctx, member, *facts.Found.Marker)
	case Begin:
		return r.config(member, *facts.Found.Marker, "new", nil)
	case Create:
		return nil, r.create(ctx, member, facts.Backups, was)
	case TakeOver: // the holder went away before the cluster ever served, or events are given up
		return nil, r.beginEmpty(ctx, member, facts.Record, was)
	case Claim:
		return nil, r.claim(ctx, member, facts, was)
	case PutBack:
		return nil, r.putBack(ctx, member.Name, facts, was)
	case Relist:
		return nil, r.relist(ctx, member, facts, was)
	case Report:
		return nil, r.reportLost(ctx, member, facts.Record, was)
	case Position:
		return nil, r.recordPosition(ctx, member, facts, was)
	case SetAside:
		r.recordDataMove(member)
		return nil, r.Disk.SetAside(ctx, member, action.Why)
	case Halt:
		r.Logger.Warn("stopping etcd", "etcd", member.Name, "why", action.Why)
		return nil, r.Halt(ctx, member)
	case Join:
		return r.join(ctx, member, facts, was)
	case Restore:
		return nil, r.restore(ctx, member, facts, was)
	case Rescue:
		return nil, r.rescue(ctx, member, facts, was)
	case Wait:
		return nil, r.wait(ctx, member.Name, action)
	}
	return nil, reasons.Fail(reasons.EtcdBlocked, action.Hint, errors.New(action.Why))
}

// pollEvery is the polling interval while waiting for an external change.
const pollEvery = 2 * time.Second

// wait pauses before the next pass.
func (r *Reconciler) wait(ctx context.Context, name string, action Action) error {
	defer progress.Waiting(ctx, "etcd "+name, action.Why)()
	if cause := r.pause(ctx, pollEvery); cause != nil {
		return reasons.Fail(reasons.EtcdBlocked, action.advice(), fmt.Errorf("etcd %s: %s: %w", name, action.Why, cause))
	}
	return nil
}

// pause waits for d with 25% jitter, so that masters that boot together do not run in lockstep. If ctx ends, it returns the cause.
func (r *Reconciler) pause(ctx context.Context, d time.Duration) error {
	random := rand.N[time.Duration]
	if r.random != nil {
		random = r.random
	}
	select {
	case <-time.After(d - d/4 + random(d/2)):
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

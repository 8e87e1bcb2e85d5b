package etcd

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"time"

	"rekindle/agent/etcd/backup"
	"rekindle/agent/etcd/datadir"
	"rekindle/agent/etcd/peers"
	"rekindle/agent/plan"
	"rekindle/agent/progress"
	"rekindle/agent/reasons"
	"rekindle/agent/store"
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
	// Back holds the backups for a rollback. They take precedence over the local data, even if it is newer.
	Back []backup.Entry
}

// Built is the result of a Build.
type Built struct {
	Backup   string // what it was restored from; empty: own data
	Revision int64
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
	// Dial connects to running members.
	Dial func(ctx context.Context, member plan.Etcd, endpoints []peers.Endpoint) (peers.Cluster, error)
}

// Reconciler prepares the members of this node.
type Reconciler struct {
	Records  store.Records
	Disk     Disk
	Notes    Notes
	Query    Queries
	Instance string // this instance's id
	// Path maps a path in the plan to the host path.
	Path func(path string) (string, error)
	// Halt stops etcd, whether it runs as a unit or as a static pod, and waits until it has exited.
	Halt func(ctx context.Context, member plan.Etcd) error
	// Hosts writes the lines that map the members' host names to addresses into the machine's hosts file.
	Hosts func(ctx context.Context, member plan.Etcd, lines []byte) error
	// HasLeader reports whether the local member has a leader; nil: assume that it does.
	HasLeader func(ctx context.Context, member plan.Etcd) bool
	// WaitHealthy returns once the member is healthy; nil: poll its metrics listener.
	WaitHealthy func(ctx context.Context, member plan.Etcd) error
	// OnBuilt, if not nil, is called after a generation's data has been built.
	OnBuilt func(member plan.Etcd, order Build, built Built, took time.Duration)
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
func (k *Reconciler) Prepare(ctx context.Context, member plan.Etcd) ([]byte, error) {
	said := ""
	var refused *store.Version // the record version on which the last write conflicted
	for {
		facts, version, err := k.observe(ctx, member)
		if err != nil {
			return nil, fmt.Errorf("etcd %s: %w", member.Name, err)
		}
		if refused != nil && *refused == version {
			if err := k.wait(ctx, member.Name, unchanged(member)); err != nil {
				return nil, err
			}
			refused = nil
			continue
		}
		action := k.decide(ctx, member, &facts)
		if action.Row+action.Why != said {
			said = action.Row + action.Why
			k.Logger.Info("etcd decision", "etcd", member.Name, "verdict", action.Verdict, "row", action.Row, "why", action.Why)
		}
		done, err := k.do(ctx, member, facts, version, action)
		switch {
		case errors.Is(err, store.ErrConflict):
			refused = &version // another writer won: decide again on its record
		case errors.Is(err, errAgain):
			if err := k.wait(ctx, member.Name, Action{Why: err.Error(), Hint: action.Hint}); err != nil {
				return nil, err
			}
		case err != nil:
			return nil, fmt.Errorf("etcd %s: %s: %w", member.Name, action.Verdict, err)
		case done != nil:
			return done, k.updateHosts(ctx, member, facts.Record)
		}
	}
}

// unchanged returns the action for a store that reports a write conflict but still returns the old record. Another write may be in
// flight, and may still fail.
func unchanged(member plan.Etcd) Action {
	return Action{
		Why:  "the store refuses to write " + Key(member.Name) + " as if it had changed, and it has not",
		Hint: "check whether another master keeps writing it, and whether the store honours If-Match and If-None-Match",
	}
}

// decide gathers the facts that Decide requests until it reaches a verdict.
func (k *Reconciler) decide(ctx context.Context, member plan.Etcd, facts *Facts) Action {
	for {
		action := Decide(*facts)
		switch action.Need {
		case NeedTrace:
			if facts.Trace = k.trace(ctx, member); facts.Trace.Found {
				if _, _, err := ReadLineage(ctx, k.Records, member.Name); !errors.Is(err, store.ErrAbsent) {
					return Action{Verdict: Wait, Row: "create", Why: "another master has just written the record"}
				}
			}
		case NeedQuorum:
			var states *Instances
			if facts.Quorum, states = k.quorum(ctx, member, *facts); states != nil {
				facts.Instances = states
			}
		case NeedInstances:
			facts.Instances = k.instances(ctx, member.Name, facts.Record)
		case NeedBackups:
			facts.Backups = k.backups(ctx, member.Name)
		default:
			if k.Observe != nil {
				k.Observe(member, *facts, action)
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
func (k *Reconciler) do(ctx context.Context, member plan.Etcd, facts Facts, was store.Version, action Action) ([]byte, error) {
	switch action.Verdict {
	case SetAside, Report, Position: // systemd or the kubelet must not restart etcd while its data is being handled
		if err := k.Halt(ctx, member); err != nil {
			return nil, err
		}
	}
	switch action.Verdict {
	case Start:
		return k.start(ctx, member, *facts.Found.Marker)
	case Begin:
		return k.config(member, *facts.Found.Marker, "new", nil)
	case Create:
		return nil, k.create(ctx, member, was)
	case TakeOver: // the holder went away before the cluster ever served
		return nil, k.openGeneration(ctx, member, k.nextGeneration(member, facts.Record, Creating, member.Member), was)
	case Claim:
		return nil, k.claim(ctx, member, facts, was)
	case Report:
		return nil, k.reportLost(ctx, member, facts.Record, was)
	case Position:
		return nil, k.recordPosition(ctx, member, facts, was)
	case SetAside:
		k.noteDataMove(member)
		return nil, k.Disk.SetAside(ctx, member, action.Why)
	case Halt:
		k.Logger.Warn("stopping etcd", "etcd", member.Name, "why", action.Why)
		return nil, k.Halt(ctx, member)
	case Join:
		return k.join(ctx, member, facts, was)
	case Restore:
		return nil, k.restore(ctx, member, facts, was)
	case Rescue:
		return nil, k.rescue(ctx, member, facts, was)
	case Wait:
		return nil, k.wait(ctx, member.Name, action)
	}
	return nil, reasons.Fail(reasons.EtcdBlocked, action.Hint, errors.New(action.Why))
}

// pollEvery is the polling interval while waiting for an external change.
const pollEvery = 2 * time.Second

// wait pauses before the next pass.
func (k *Reconciler) wait(ctx context.Context, name string, action Action) error {
	defer progress.Waiting(ctx, "etcd "+name, action.Why)()
	if cause := k.pause(ctx, pollEvery); cause != nil {
		return reasons.Fail(reasons.EtcdBlocked, action.Hint, fmt.Errorf("etcd %s: %s: %w", name, action.Why, cause))
	}
	return nil
}

// pause waits for d with 25% jitter, so that masters that boot together do not run in lockstep. If ctx ends, it returns the cause.
func (k *Reconciler) pause(ctx context.Context, d time.Duration) error {
	random := rand.N[time.Duration]
	if k.random != nil {
		random = k.random
	}
	select {
	case <-time.After(d - d/4 + random(d/2)):
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

package agent

import (
	"context"
	"io"
	"log/slog"
	"os"
	"sync"
	"sync/atomic"

	"rekindle/agent/apply"
	"rekindle/agent/controlplane/aside"
	"rekindle/agent/controlplane/auditlog"
	"rekindle/agent/etcd/member"
	"rekindle/agent/health/bulletin"
	"rekindle/agent/health/newpod"
	"rekindle/agent/health/probe/reach"
	"rekindle/agent/health/readiness"
	"rekindle/agent/lifecycle"
	"rekindle/agent/node"
	"rekindle/agent/node/service"
	"rekindle/agent/rollout"
	"rekindle/agent/rollout/nextboot"
	"rekindle/agent/volumes"
)

// Paths on the node that the agent owns.
const (
	UpPath       = "/var/lib/rekindle/up.yaml"   // what `rekindle up` handed over
	TimelinePath = "/var/lib/rekindle/boot.json" // the timeline of the last boot
	StatusPath   = "/run/rekindle/status.json"
)

// Options are set from the command line.
type Options struct {
	Root    string // "/", or the directory of a simulated node
	Version string
	Units   apply.Units // the service manager; the agent does not close it
	Logger  *slog.Logger
	Console io.Writer        // receives one line at the end of a boot; may be nil
	Again   <-chan os.Signal // each signal triggers a resync (SIGHUP)
	Once    bool             // exit after the first boot attempt

	Rehearse func(context.Context, nextboot.Depth, string) error // calls Rehearse in a new process; without it, the next boot is not tried
	Service  *nextboot.Service                                   // nil unless systemd runs the agent
}

// Agent is one run of the agent on one node.
type Agent struct {
	*node.Base
	options  Options
	readOnly bool // it previews or inspects, and must not write to the store; only Run clears this

	signals   *signals
	readiness *readiness.Tracker
	newPods   *newpod.Prober
	cloud     reach.Watch // only the Follower's checks use it
	members   *member.Members
	master    *aside.Master
	rollouts  *rollout.Coordinator
	volumes   *volumes.Manager
	launch    *lifecycle.Launch
	bulletins *bulletin.Poster

	self    rollout.Self // what this boot has learned about the node
	restart func()       // makes Run return ErrRestart

	hasReadAhead  bool  // only the boot uses it
	storeAnswered bool  // this boot attempt has read the newest manifest
	bootsOnTrial  bool  // the node has not accepted its publication yet
	bootsBack     bool  // it leaves a publication that has failed
	stableUnknown error // why this boot attempt has chosen its publication without the roll-out record

	supervisor   *service.Supervisor
	supervised   node.Latest                       // the node whose settings the supervisor was last given
	resumed      node.Latest                       // the last agent's node, if resumeDataServices has needed it
	supervising  sync.Mutex                        // keeps its services from replacing the boot's
	heedsNotices atomic.Bool                       // the lifecycle service has started
	auditLog     atomic.Pointer[auditlog.Uploader] // while its service runs

	applying  sync.Mutex                         // held by whatever applies a plan; guards the next two fields
	previous  *node.Node                         // the node before the current trial
	abandoned string                             // the publication that the node is going back from
	resyncs   atomic.Pointer[context.CancelFunc] // interrupts the current resync
	switching atomic.Bool                        // no resync may begin, because it could keep the node from going back
}

func newAgent(o Options) *Agent {
	b := node.New(o.Root, o.Version, o.Units, o.Logger, o.Once)
	a := &Agent{Base: b, options: o, readOnly: true, signals: newSignals(),
		newPods: newpod.New(b), members: &member.Members{Base: b},
		volumes: volumes.New(b), bulletins: &bulletin.Poster{Base: b}}
	a.launch = &lifecycle.Launch{Base: b, HoldBack: a.members.Memory.HoldBack}
	a.readiness = readiness.NewTracker(b, a.newPods, a.members.Memory.HaltedAt, o.Console)
	a.rollouts = rollout.New(b, machine{prepare: a.prepare, apply: a.applyPublication, check: a.check})
	a.rollouts.Members, a.rollouts.Failures, a.rollouts.Evidence = a.members, a.failures, a.evidence
	a.master = &aside.Master{Base: b, Parts: a.asideParts()}
	a.rollouts.Retired = a.master.Retired.Load
	a.members.StepAside = func(ctx context.Context, why string) func() {
		return a.master.Step(ctx, aside.Work{Why: why, StopsEtcd: true})
	}
	a.members.SuspendAPI = a.suspendAPI
	a.members.OthersServe = func(ctx context.Context) bool {
		n := a.current() // a master whose boot is stuck does not step aside for routine work
		return n != nil && a.rollouts.MayRestart(ctx, a.rollouts.On(n)) && !a.master.IsAlone(ctx)
	}
	return a
}

// current returns the node as it was last applied, or nil.
func (a *Agent) current() *node.Node {
	n, _, _ := a.rollouts.Current.Get()
	return n
}

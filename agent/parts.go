package agent

import (
	"context"
	"os"
	"sync/atomic"

	"rekindle/agent/controlplane/aside"
	"rekindle/agent/controlplane/auditlog"
	"rekindle/agent/discovery/grant"
	"rekindle/agent/etcd/member"
	"rekindle/agent/health/bulletin"
	"rekindle/agent/health/condemned"
	"rekindle/agent/health/newpod"
	"rekindle/agent/health/readiness"
	"rekindle/agent/lifecycle"
	"rekindle/agent/load"
	"rekindle/agent/machine"
	"rekindle/agent/network/podnet"
	"rekindle/agent/node"
	"rekindle/agent/node/peer"
	"rekindle/agent/plan"
	"rekindle/agent/rollout"
	"rekindle/agent/rollout/nextboot"
	"rekindle/agent/volumes"
	"rekindle/internal/latest"
)

// Agent is one run of the agent on one node. It holds the parts that outlive a boot attempt and the restart of a service.
type Agent struct {
	*node.Base
	again   <-chan os.Signal // Options.Again
	restart func()           // makes Run return ErrRestart

	loader    *load.Loader
	chooser   *load.Chooser
	machine   *machine.Machine
	services  *machine.Services
	rehearser *machine.Rehearser

	signals   *signals
	readiness *readiness.Tracker
	newPods   *newpod.Prober
	members   *member.Members
	master    *aside.Master
	rollouts  *rollout.Coordinator
	launch    *lifecycle.Launch
	bulletins *bulletin.Poster

	hasReadAhead bool                              // only the boot uses it
	auditLog     atomic.Pointer[auditlog.Uploader] // while its service runs
}

// newAgent creates the parts and connects them. It starts nothing.
func newAgent(o Options) *Agent {
	b := node.New(o.Root, o.Version, o.Units, o.Logger, o.Once)
	a := &Agent{Base: b, again: o.Again, signals: newSignals(), machine: new(machine.Machine), master: &aside.Master{Base: b},
		newPods: newpod.New(b), members: &member.Members{Base: b}, bulletins: &bulletin.Poster{Base: b, Tail: o.Tail}}
	a.readiness = readiness.NewTracker(b, a.newPods, a.members.Memory.HaltedAt, o.Console)
	a.launch = &lifecycle.Launch{Base: b, HoldBack: a.members.Memory.HoldBack, Degrade: a.readiness.Soaked,
		Failures: func(ctx context.Context) []readiness.Failure { return a.machine.Failures(ctx, a.services.Latest()) }}
	a.members.Candidate = &member.Candidate{Succeeds: a.succeeds, IsProved: a.isProved}

	a.rollouts = rollout.New(b, a.machine.ForRollouts())
	a.rollouts.Members, a.rollouts.Failures, a.rollouts.Evidence = a.members, a.machine.Failures, a.machine.Evidence
	a.rollouts.Retired = a.master.Retired.Load

	a.loader = &load.Loader{Base: b, Members: a.members, Rollouts: a.rollouts, MayWrite: true}
	a.chooser = &load.Chooser{Loader: a.loader, Bulletins: a.bulletins}
	a.services = &machine.Services{Base: b, List: a.listServices, Bulletins: a.bulletins, Current: &a.rollouts.Current}
	a.rehearser = &machine.Rehearser{Base: b, Rollouts: a.rollouts,
		Rehearsal: &nextboot.Rehearsal{Host: b.Host, Units: b.Units, Logger: b.Logger, Load: o.Rehearse, Service: o.Service}}

	control := &machine.ControlPlane{Base: b, Master: a.master, Members: a.members, Rollouts: a.rollouts, Readiness: a.readiness,
		Services: a.services}
	a.master.Parts = control.Parts()
	a.members.StepAside, a.members.SuspendAPI, a.members.OthersServe = control.StepAside, control.SuspendAPI, control.OthersServe

	applier := &machine.Applier{Base: b, Volumes: volumes.New(b), Members: a.members, NewPods: a.newPods, Services: a.services,
		ControlPlane: control, Rehearser: a.rehearser, Network: a.signals.network, Started: a.signals.started}
	*a.machine = machine.Machine{Base: b, Loader: a.loader, Applier: applier, Services: a.services, Rollouts: a.rollouts,
		Readiness: a.readiness}
	return a
}

// signals are the values that one part of the agent writes and a few others read. They outlive the restart of a service.
// The list of services hands each service the signals that it needs.
type signals struct {
	network      *latest.Value[*plan.Network]                // from each apply to the pod network
	started      *latest.Value[*plan.Plan]                   // the same, after its units
	pods         *latest.Value[podnet.Pods]                  // from the pod network to the overlay
	claim        *latest.Value[peer.Claim]                   // from the overlay to discovery
	evidence     *latest.Value[grant.Evidence]               // from discovery to the overlay
	entitlements *latest.Value[map[string]grant.Entitlement] // from the leading master's controller to discovery, by instance
	silentNodes  condemned.SilentNodes                       // from that controller to the service for condemned machines

	nodeLost     chan struct{} // from the node watch to health: the Node has gone without a deletion, as in a restore of etcd
	restartAsked atomic.Bool   // from lifecycle to the resync loop
}

func newSignals() *signals {
	return &signals{
		network:      latest.New[*plan.Network](),
		started:      latest.New[*plan.Plan](),
		pods:         latest.New[podnet.Pods](),
		claim:        latest.New[peer.Claim](),
		evidence:     latest.New[grant.Evidence](),
		entitlements: latest.New[map[string]grant.Entitlement](),
		nodeLost:     make(chan struct{}, 1),
	}
}

func (s *signals) reportNodeLost() {
	select {
	case s.nodeLost <- struct{}{}:
	default: // it is reported already
	}
}

package agent

import (
	"io"
	"log/slog"
	"os"
	"sync"

	"rekindle/agent/apply"
	"rekindle/agent/etcd/member"
	"rekindle/agent/lifecycle"
	"rekindle/agent/node"
	"rekindle/agent/readiness"
	"rekindle/agent/restart"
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
}

// Agent is one run of the agent on one node.
type Agent struct {
	*node.Base
	hangup <-chan os.Signal // each signal triggers a resync

	readiness *readiness.Tracker
	members   *member.Members
	restarts  *restart.Coordinator
	volumes   *volumes.Manager
	launch    *lifecycle.Launch

	servicesOnce, discoveryOnce sync.Once
}

func newAgent(o Options) *Agent {
	b := node.New(o.Root, o.Version, o.Units, o.Logger, o.Once)
	m := &member.Members{Base: b}
	return &Agent{Base: b, hangup: o.Again, readiness: &readiness.Tracker{Base: b, Console: o.Console}, members: m,
		restarts: &restart.Coordinator{Base: b, Members: m}, launch: &lifecycle.Launch{Base: b}, volumes: volumes.New(b)}
}

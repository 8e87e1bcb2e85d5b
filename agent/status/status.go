package status

import (
	"time"

	"rekindle/agent/status/progress"
	"rekindle/agent/status/reasons"
)

// Version is the version of status.json. It is incremented when a key changes its meaning or is removed, but not for new keys.
const Version = 1

// State is the overall state of the node.
type State string

// The states. A node is degraded when it serves but something on it needs an operator.
const (
	StateBooting  State = "booting"
	StateReady    State = "ready"
	StateDegraded State = "degraded"
	StateFailed   State = "failed"
)

// Status is the content of status.json. Most lists are present even when empty, so that scripts need not test for them. Objects that are
// not known yet are omitted.
type Status struct {
	Version  int            `json:"version"`           // the version of this format: 1
	State    State          `json:"state"`             // `booting`, `ready`, `degraded` or `failed`
	Reason   reasons.Reason `json:"reason"`            // a stable code for scripts; see docs/reference/reasons.md
	Message  string         `json:"message,omitempty"` // what happened, for people; the wording may change
	Hint     string         `json:"hint,omitempty"`    // what to do, one sentence
	Since    time.Time      `json:"since"`             // when `state` or `reason` last changed
	Stale    *Stale         `json:"stale,omitempty"`
	Identity Identity       `json:"identity"`        // which node this is
	Agent    Agent          `json:"agent"`           // the process that writes the file
	Boot     Boot           `json:"boot"`            // the agent's start
	Waits    []Pending      `json:"waits"`           // the waits in progress, oldest first
	Assets   Assets         `json:"assets,omitzero"` // where the assets came from
	Apply    Apply          `json:"apply,omitzero"`  // the last time that the plan was applied

	Rollout *Rollout `json:"rollout,omitempty"`

	StoreCheck *StoreCheck `json:"storeCheck,omitempty"`
	Node       *Node       `json:"node,omitempty"` // the Kubernetes Node, on nodes with a kubelet

	Authorities  []Authority   `json:"authorities"`         // the CAs that the node trusts, in the order of the plan
	Certificates []Certificate `json:"certificates"`        // the certificates on disk, in the order of the plan
	Join         *JoinServer   `json:"join,omitempty"`      // the join server, on masters
	Etcd         []Etcd        `json:"etcd"`                // the etcd clusters in which the node runs a member
	Discovery    *Discovery    `json:"discovery,omitempty"` // how the node finds the others, which `peers.json` lists
	Network      *Network      `json:"network,omitempty"`   // the pod network, on nodes with a kubelet
	Addons       []Addon       `json:"addons,omitempty"`    // the add-ons, on the master that applies them

	Health  []Check  `json:"health,omitempty"`  // the health checks, unless `health.mode` is `off`
	Healing *Healing `json:"healing,omitempty"` // what the agent does about failures, unless `health.mode` is `off`

	Warnings []Warning `json:"warnings"` // problems that block nothing, oldest first
	Units    []Unit    `json:"units"`    // the systemd units, in the order of the plan
}

// Stale explains why the rest of the status is out of date. `rekindle status` adds it if the agent has stopped or no
// longer updates the file. It is never in the file itself.
//
// Only Read sets it.
type Stale struct {
	Reason  reasons.Reason `json:"reason"`  // `AgentNotRunning` or `AgentSilent`
	Message string         `json:"message"` // the reason in words
	Hint    string         `json:"hint"`    // what to do
	Since   time.Time      `json:"since"`   // the agent's last sign of life
}

// Identity identifies the node and its cluster.
type Identity = progress.Identity

// Agent is the process that writes the file. PID and StartTicks together identify it even if the PID is reused.
type Agent struct {
	Version    string    `json:"version"`          // the version of rekindle
	PID        int       `json:"pid"`              // its process ID
	StartTicks uint64    `json:"startTicks"`       // when it started, in clock ticks: field 22 of `/proc/PID/stat`
	Started    time.Time `json:"started"`          // the same as a time
	Heartbeat  time.Time `json:"heartbeat"`        // when the file was written
	Stopped    time.Time `json:"stopped,omitzero"` // when it exited cleanly; absent while it runs, and after a crash
	Once       bool      `json:"once,omitempty"`   // it runs with `--once`, so its exit does not make the status stale
}

// Boot describes the agent's startup.
type Boot struct {
	Started time.Time `json:"started"`           // when the agent started
	Ready   time.Time `json:"ready,omitzero"`    // the first time the node was ready
	Seconds float64   `json:"seconds,omitempty"` // the time between the two
	Sources []Source  `json:"sources"`           // the layers of the configuration, lowest first
}

// Source is one layer of the configuration.
type Source struct {
	Layer string `json:"layer"` // `defaults`, `ami`, `store`, `user-data` or `up`
	From  string `json:"from"`  // where it came from: a path, an S3 URL or instance metadata
}

// Pending is a wait in progress.
type Pending struct {
	Name     string    `json:"name"`              // the wait's name
	For      string    `json:"for"`               // the condition that ends it
	Last     string    `json:"last,omitempty"`    // the result of the last attempt, which says why the wait continues
	Since    time.Time `json:"since"`             // when it began
	Deadline time.Time `json:"deadline,omitzero"` // when it times out; absent if it can last as long as the agent runs
}

// Assets describes where the assets came from.
type Assets struct {
	Source   string    `json:"source"`             // the store or mirror that served the manifest
	Mirrors  []string  `json:"mirrors,omitempty"`  // other places that objects can come from
	Manifest string    `json:"manifest,omitempty"` // digest of the manifest
	Modified time.Time `json:"modified,omitzero"`  // when the manifest was published
	Signed   bool      `json:"signed"`             // its signature was checked against the key of the configuration
	Verified bool      `json:"verified"`           // every object was checked against a digest
	Stale    bool      `json:"stale"`              // a cached manifest was used because no source answered
	Objects  int       `json:"objects"`            // how many objects the role needs
	Bytes    int64     `json:"bytes"`              // their total size
	Fetched  int64     `json:"fetched"`            // how many of these bytes were downloaded during this boot
}

// Apply describes the last time the plan was applied.
type Apply struct {
	At      time.Time `json:"at"`             // when it was applied
	Seconds float64   `json:"seconds"`        // how long that took
	Changes int       `json:"changes"`        // how many things changed; 0 if the machine already matched the plan
	Changed []string  `json:"changed"`        // their paths and units, at most 200
	Plan    string    `json:"plan,omitempty"` // digest of the plan
}

// Warning is a non-fatal problem that an operator should know about.
type Warning struct {
	Reason  reasons.Reason `json:"reason"`         // a stable code for scripts; see docs/reference/reasons.md
	Message string         `json:"message"`        // what the warning is about
	Hint    string         `json:"hint,omitempty"` // what to do
	Since   time.Time      `json:"since"`          // when it was first seen
}

// Unit is one of the plan's systemd units, or a process on nodes without systemd.
type Unit struct {
	Name    string    `json:"name"`              // the unit's name
	State   string    `json:"state"`             // as systemd reports it, such as `active`, `activating` or `failed`
	Since   time.Time `json:"since,omitzero"`    // when it entered that state
	Message string    `json:"message,omitempty"` // why it is not active
}

// ExitCode returns the exit code for `rekindle status`: 0 if ready, 1 if failed, and 3 if booting, degraded or stale.
func (s *Status) ExitCode() int {
	switch {
	case s.State == StateFailed:
		return 1
	case s.State == StateReady && s.Stale == nil:
		return 0
	}
	return 3
}

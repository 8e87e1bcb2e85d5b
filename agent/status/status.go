// Package status defines status.json and peers.json, and the Recorder through which the agent's parts report their state. Package display
// prints that state, and package metrics exports it.
//
// To add a reason, add it to package reasons. To add a field, add it to Status below. Tests fail until docs/status.md documents it.
package status

import (
	"time"

	"rekindle/agent/progress"
	"rekindle/agent/reasons"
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

// Status is the content of status.json. Lists are present even when empty, so that scripts need not test for them. Objects that are not
// known yet are omitted.
type Status struct {
	Version  int            `json:"version"`
	State    State          `json:"state"`
	Reason   reasons.Reason `json:"reason"`
	Message  string         `json:"message,omitempty"`
	Hint     string         `json:"hint,omitempty"` // what to do, one sentence
	Since    time.Time      `json:"since"`          // when State or Reason last changed
	Stale    *Stale         `json:"stale,omitempty"`
	Identity Identity       `json:"identity"`
	Agent    Agent          `json:"agent"`
	Boot     Boot           `json:"boot"`
	Waits    []Pending      `json:"waits"` // oldest first
	Assets   Assets         `json:"assets,omitzero"`
	Apply    Apply          `json:"apply,omitzero"`

	Rollout *Rollout `json:"rollout,omitempty"`

	StoreCheck *StoreCheck `json:"storeCheck,omitempty"`
	Node       *Node       `json:"node,omitempty"` // on nodes with a kubelet

	Authorities  []Authority   `json:"authorities"`    // in the order of the plan
	Certificates []Certificate `json:"certificates"`   // in the order of the plan
	Join         *JoinServer   `json:"join,omitempty"` // on masters
	Etcd         []Etcd        `json:"etcd"`           // clusters in which the node runs a member
	Discovery    *Discovery    `json:"discovery,omitempty"`
	Network      *Network      `json:"network,omitempty"` // of pods, on nodes with a kubelet
	Addons       []Addon       `json:"addons,omitempty"`  // on the master that applies them

	Health []Check `json:"health,omitempty"` // unless health.mode is off

	Warnings []Warning `json:"warnings"` // oldest first
	Units    []Unit    `json:"units"`    // in the order of the plan
}

// Stale explains why the rest of a Status is out of date. Only Read sets it; it is never in the file.
type Stale struct {
	Reason  reasons.Reason `json:"reason"`
	Message string         `json:"message"`
	Hint    string         `json:"hint"`
	Since   time.Time      `json:"since"` // the last sign of life
}

// Identity identifies the node and its cluster.
type Identity = progress.Identity

// Agent is the process that writes the file. PID and StartTicks together identify it even if the PID is reused.
type Agent struct {
	Version    string    `json:"version"`
	PID        int       `json:"pid"`
	StartTicks uint64    `json:"startTicks"` // field 22 of /proc/PID/stat
	Started    time.Time `json:"started"`
	Heartbeat  time.Time `json:"heartbeat"`        // written every HeartbeatInterval
	Stopped    time.Time `json:"stopped,omitzero"` // when it exited cleanly
	Once       bool      `json:"once,omitempty"`   // it is meant to exit after the boot, which does not make the status stale
}

// Boot describes the agent's startup.
type Boot struct {
	Started time.Time `json:"started"`
	Ready   time.Time `json:"ready,omitzero"` // the first time the node was ready
	Seconds float64   `json:"seconds,omitempty"`
	Sources []Source  `json:"sources"` // the layers of the configuration, lowest first
}

// Source is one layer of the configuration.
type Source struct {
	Layer string `json:"layer"` // "defaults", "ami", "store", "user-data", "up"
	From  string `json:"from"`  // a path, an s3:// URL, an IMDS path
}

// Pending is a wait in progress.
type Pending struct {
	Name     string    `json:"name"`
	For      string    `json:"for"`
	Last     string    `json:"last,omitempty"` // result of the last attempt
	Since    time.Time `json:"since"`
	Deadline time.Time `json:"deadline,omitzero"`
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
	Objects  int       `json:"objects"`
	Bytes    int64     `json:"bytes"`   // in all objects
	Fetched  int64     `json:"fetched"` // bytes downloaded
}

// Apply describes the last time the plan was applied.
type Apply struct {
	At      time.Time `json:"at"`
	Seconds float64   `json:"seconds"`
	Changes int       `json:"changes"`
	Changed []string  `json:"changed"`        // paths and units, the first changedLimit of them
	Plan    string    `json:"plan,omitempty"` // digest of the plan
}

// Warning is a non-fatal problem that an operator should know about.
type Warning struct {
	Reason  reasons.Reason `json:"reason"`
	Message string         `json:"message"`
	Hint    string         `json:"hint,omitempty"`
	Since   time.Time      `json:"since"`
}

// Unit is one of the plan's systemd units, or a process on nodes without systemd.
type Unit struct {
	Name    string    `json:"name"`
	State   string    `json:"state"` // systemd's ActiveState: active, activating, failed, inactive
	Since   time.Time `json:"since,omitzero"`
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

// Package overview describes a whole cluster from its store, for `rekindle status STORE`. It needs no node and no API server, and
// writes nothing. Read gathers the records, Summarise judges them, and Print shows the result.
package overview

import (
	"time"

	"rekindle/agent/aws"
	"rekindle/agent/health/bulletin"
	"rekindle/agent/node/peer"
	"rekindle/agent/status"
	"rekindle/operator/directory"
	"rekindle/operator/etcd/admin"
	rollouts "rekindle/operator/rollout/admin"
)

// Version is the format of an Overview. Its comments become docs/reference/cluster-status.md, and fields are only ever added.
const Version = 1

// State is the verdict on a cluster.
type State string

// The states.
const (
	Healthy  State = "healthy"
	Degraded State = "degraded" // it serves, or may serve, and Problems says what needs an operator
	Down     State = "down"     // no master serves
	Asleep   State = "asleep"   // it is scaled to zero, and can wake
)

// ExitCode returns the exit code of `rekindle status STORE`.
func (s State) ExitCode() int { return map[State]int{Healthy: 0, Down: 1, Degraded: 3}[s] }

// Overview is the output of `rekindle status STORE`.
type Overview struct {
	Version  int       `json:"version"`           // the version of this format: 1
	Cluster  string    `json:"cluster,omitempty"` // the cluster's name
	Store    string    `json:"store"`             // its store
	State    State     `json:"state"`             // `healthy`, `degraded`, `down` or `asleep`
	At       time.Time `json:"at"`                // when it was read, by the store's clock
	Problems []string  `json:"problems"`          // why it is not healthy
	Notes    []string  `json:"notes"`             // what could not be found out

	Kubernetes *Kubernetes                `json:"kubernetes,omitempty"` // the version of the masters
	Sleep      *Sleep                     `json:"sleep,omitempty"`
	Charts     []directory.PublishedChart `json:"charts,omitempty"` // the charts of the add-ons that the masters apply

	Masters []Node    `json:"masters"`         // the last known state of each master and etcd node
	Absent  []Absence `json:"absent"`          // the servers that do not report, and other instances that the masters warn of
	Etcd    []Etcd    `json:"etcd"`            // the etcd clusters
	Nodes   *Nodes    `json:"nodes,omitempty"` // all nodes, as one master counted them
	// Troubles are the nodes whose boot failed or that are degraded, newest first.
	Troubles     []Node `json:"troubles"`
	MoreTroubles int    `json:"moreTroubles"`   // how many troubles there are beyond the newest 30
	Logs         []Log  `json:"logs,omitempty"` // the last lines of up to three nodes that have gone back, or have not booted

	Refreshes []Refresh `json:"refreshes,omitempty"` // the groups that replace their instances, have stopped halfway, or try an AMI

	Rollout     *rollouts.Summary  `json:"rollout,omitempty"` // the output of `rekindle rollout status --format json`
	Authorities []status.Authority `json:"authorities"`       // the cluster's CAs
	Certificate *Certificate       `json:"certificate,omitempty"`
}

// Kubernetes is the version that the masters run.
type Kubernetes struct {
	Version      string `json:"version"`                // that of the oldest API server
	SupportEnds  string `json:"supportEnds,omitempty"`  // the last day on which the Kubernetes project patches it, such as 2027-10-28
	ReadableFrom string `json:"readableFrom,omitempty"` // the earlier minor version that can read the data, such as 1.36
}

// Node is the last known state of one instance.
type Node struct {
	Instance string `json:"instance"`        // the node's instance ID
	Role     string `json:"role,omitempty"`  // its role
	Zone     string `json:"zone,omitempty"`  // its availability zone
	Agent    string `json:"agent,omitempty"` // its version of rekindle
	Etcd     string `json:"etcd,omitempty"`  // its version of etcd, if it is a server
	// State is the node's own state, `silent` (its reports have stopped), `unreachable` (from another master), `unknown` (it
	// has never reported), `launched` (by its group, and it has not reported yet), or EC2's `stopping`, `stopped`,
	// `shutting-down` or `terminated`.
	State    string           `json:"state"`
	API      peer.Health      `json:"api,omitempty"`     // the health of its API server, when it last reported
	Seen     time.Time        `json:"seen,omitzero"`     // its last sign of life
	Booted   bool             `json:"booted"`            // it has been ready
	Reason   string           `json:"reason,omitempty"`  // the reason for its state; see docs/reference/reasons.md
	Message  string           `json:"message,omitempty"` // the reason in words
	Hint     string           `json:"hint,omitempty"`    // what to do
	Warnings []status.Warning `json:"warnings"`          // its warnings
}

// The states of a Node besides those that it reports itself.
const (
	Silent      = "silent"      // its reports have stopped
	Unreachable = "unreachable" // another master has lost it
	Unknown     = "unknown"     // it has never reported
	Launched    = "launched"    // only its group knows of it
	Terminated  = string(aws.Terminated)
)

// Etcd is one etcd cluster.
type Etcd struct {
	Cluster    string    `json:"cluster"`              // `main` or `events`
	State      string    `json:"state,omitempty"`      // the state of its lineage; absent without one
	Generation int       `json:"generation,omitempty"` // the generation of its lineage
	Unknown    string    `json:"unknown,omitempty"`    // why the lineage cannot be read
	Members    []string  `json:"members"`              // the members' instances
	Leader     string    `json:"leader,omitempty"`     // the leader's instance
	Backups    int       `json:"backups"`              // how many complete backups the store has
	Taken      time.Time `json:"taken,omitzero"`       // when the newest was taken
	// Reach is how far the newest `backup` reaches with its number of `deltas`: to a `revision`, and `until` a time.
	Reach *admin.Reach      `json:"reach,omitempty"`
	Drill *status.EtcdDrill `json:"drill,omitempty"` // the last test restore
}

// Nodes has the node counts of one master.
type Nodes struct {
	bulletin.NodeCounts
	By   string    `json:"by"`   // the master that counted
	Seen time.Time `json:"seen"` // when it counted
	// Outdated is true if that master no longer reports.
	Outdated bool `json:"outdated,omitempty"`
}

// Certificate is the certificate that expires first on any master.
type Certificate struct {
	status.Certificate
	Instance string `json:"instance"` // the master that has it
}

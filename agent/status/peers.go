package status

import (
	"encoding/json"
	"fmt"
	"os"
	"slices"
	"time"

	"rekindle/agent/status/progress"
)

// Peers is the content of peers.json: all cluster nodes known to this node, sorted by role and instance.
type Peers struct {
	Version int       `json:"version"` // the version of this format: 1
	Written time.Time `json:"written"` // when the file was written
	Self    string    `json:"self"`    // this node's instance ID
	Peers   []Peer    `json:"peers"`   // the known nodes; those that are dead or have left stay for ten minutes
}

// PeersVersion is incremented when a key of Peers changes its meaning or is removed.
const PeersVersion = 1

// Peer is one node. Package discovery defines the values for state, health and mode.
type Peer struct {
	Instance  string   `json:"instance"`       // the node's instance ID
	Node      string   `json:"node,omitempty"` // the name of its Kubernetes Node
	Role      string   `json:"role,omitempty"` // its role
	Zone      string   `json:"zone,omitempty"` // its availability zone
	Addresses []string `json:"addresses"`      // where other nodes reach it, the preferred address first
	// State is `alive`, `suspect` (it missed the last probes, but still counts as alive), `dead` or `left` (it announced its
	// departure).
	State string    `json:"state"`
	Since time.Time `json:"since"` // when it entered that state
	// API is what it reports of its API server, if it has one: `healthy`, `starting`, `unhealthy` or `leaving` (about to
	// stop).
	API     string   `json:"api,omitempty"`
	Etcd    string   `json:"etcd,omitempty"`    // the same for its etcd members
	Mode    string   `json:"mode"`              // how it was found: `gossip`, `route53`, `seeds`, `static` or `self`
	Through string   `json:"through,omitempty"` // what led to it: `disk`, `seeds`, `tags` or `static`, and the address
	Agent   string   `json:"agent,omitempty"`   // its version of rekindle
	Pods    []string `json:"pods,omitempty"`    // its pod networks, if it has announced any
}

// Save replaces the file, creating its directory if needed. It sets the version and writes nil lists as empty ones.
func (p Peers) Save(path string) error {
	p = deepCopy(p, nil)
	p.Version = PeersVersion
	data, err := json.Marshal(p)
	if err != nil {
		return fmt.Errorf("%s: %w", path, err)
	}
	return progress.Replace(path, append(data, '\n'))
}

// ReadPeers reads a file written by Save. It returns fs.ErrNotExist if the agent has not started discovery yet.
func ReadPeers(path string) (*Peers, error) {
	data, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	p, err := parse[Peers](data, PeersVersion)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return p, nil
}

// stalePeers is the age at which the file is considered stale.
const stalePeers = time.Minute

// Stale reports whether the agent has stopped updating the file.
func (p *Peers) Stale(now time.Time) bool { return now.Sub(p.Written) > stalePeers }

// Filter returns a copy of p with only the peers that have one of the roles and one of the states. An empty list matches all.
func (p *Peers) Filter(roles, states []string) *Peers {
	among := func(list []string, value string) bool { return len(list) == 0 || slices.Contains(list, value) }
	some := *p
	some.Peers = []Peer{}
	for _, peer := range p.Peers {
		if among(roles, peer.Role) && among(states, peer.State) {
			some.Peers = append(some.Peers, peer)
		}
	}
	return &some
}

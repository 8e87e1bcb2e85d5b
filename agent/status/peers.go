package status

import (
	"encoding/json"
	"fmt"
	"os"
	"slices"
	"time"

	"rekindle/agent/progress"
)

// Peers is the content of peers.json: all cluster nodes known to this node, sorted by role and instance.
type Peers struct {
	Version int       `json:"version"` // PeersVersion
	Written time.Time `json:"written"`
	Self    string    `json:"self"` // instance
	Peers   []Peer    `json:"peers"`
}

// PeersVersion is incremented when a key of Peers changes its meaning or is removed.
const PeersVersion = 1

// Peer is one node. Package discovery defines the values for state, health and mode.
type Peer struct {
	Instance  string    `json:"instance"`
	Node      string    `json:"node,omitempty"`
	Role      string    `json:"role,omitempty"`
	Zone      string    `json:"zone,omitempty"`
	Addresses []string  `json:"addresses"`
	State     string    `json:"state"`
	Since     time.Time `json:"since"` // of the state
	API       string    `json:"api,omitempty"`
	Etcd      string    `json:"etcd,omitempty"`
	Mode      string    `json:"mode"`
	Through   string    `json:"through,omitempty"`
	Agent     string    `json:"agent,omitempty"` // its version
	Pods      []string  `json:"pods,omitempty"`  // its pod networks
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

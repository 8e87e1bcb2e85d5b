// Package bulletin writes each node's state to the store, where an operator can read it while the API is down and after the instance is
// terminated. Servers, the nodes with an API server or etcd, always post a bulletin. Any node also posts a trouble, a bulletin under
// another key, while something is wrong with it.
//
// Package overview presents the bulletins. A master reads a bulletin only as a sign of life, and then neither replaces nor terminates that
// machine.
package bulletin

import (
	"path"
	"strings"
	"time"

	"rekindle/agent/node/peer"
	"rekindle/agent/status"
	"rekindle/agent/store/storekey"
)

// Version is the format of a Bulletin. Fields are only ever added.
const Version = 1

const (
	// ServerInterval is how often a server renews an unchanged bulletin. Each renewal is one write. A longer interval hides a hang for
	// longer.
	ServerInterval = 20 * time.Second
	// TroubleInterval is how often a node renews its trouble. It is longer than ServerInterval, because all nodes may fail at once.
	TroubleInterval = 5 * time.Minute

	// serverLasts allows for one write that times out, and troubleLasts for several.
	serverLasts  = 50 * time.Second
	troubleLasts = TroubleInterval + 3*time.Minute
)

// Bulletin is one node's state at one moment.
type Bulletin struct {
	Version int            `json:"version"`
	Status  *status.Status `json:"status"`
	// API is the health of the node's API server, or "" if it has none.
	API        peer.Health `json:"api,omitempty"`
	NodeCounts *NodeCounts `json:"census,omitempty"` // on servers
	// Written is the node's time. Readers of 0.2.0 need it: without it, their masters do not end a hung master early.
	Written time.Time `json:"written,omitzero"`
}

// Pulses reports whether the node renews the bulletin at these intervals, also while it ends. It is false if the node has posted none,
// or if its agent is unsupported.
func (b Bulletin) Pulses() bool { return !b.Written.IsZero() }

// Lasts returns how old the bulletin may be before its node counts as silent.
func (b Bulletin) Lasts() time.Duration {
	if b.NodeCounts != nil {
		return serverLasts
	}
	return troubleLasts
}

// TroublePrefix returns where nodes post their troubles on one day, in UTC. One prefix for each day keeps listings short. Every node may
// write there, so a trouble is only a claim.
func TroublePrefix(day time.Time) string {
	return storekey.Troubles(day.UTC().Format(time.DateOnly))
}

// recoveredSuffix ends the key of the bulletin with which a node withdraws its trouble.
const recoveredSuffix = ".recovered"

// TroubleKey returns the key under which a node posts a trouble or its recovery.
func TroubleKey(instance string, now time.Time, recovered bool) string {
	if recovered {
		instance += recoveredSuffix
	}
	return TroublePrefix(now) + instance + ".json"
}

// ParseTroubleKey is the inverse of TroubleKey.
func ParseTroubleKey(key string) (instance string, recovered bool) {
	return strings.CutSuffix(strings.TrimSuffix(path.Base(key), ".json"), recoveredSuffix)
}

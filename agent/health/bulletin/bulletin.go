// Package bulletin puts nodes' states into the store, where an operator can read them while the API is down and after the instance has
// ended. Servers, the nodes with an API server or etcd, always post theirs. Other nodes post only while something is wrong.
//
// No agent reads a bulletin, so none can influence the cluster. Package overview presents them.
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
	// ServerInterval is how often a server renews an unchanged bulletin. Each renewal is one write.
	ServerInterval = 5 * time.Minute
	// TroubleInterval is the same for a node in trouble. It is longer, because all nodes may be in trouble at once.
	TroubleInterval = 30 * time.Minute
)

// Bulletin is one node's state at one moment.
type Bulletin struct {
	Version int            `json:"version"`
	Status  *status.Status `json:"status"`
	// API is the health of the node's API server, or "" if it has none.
	API    peer.Health `json:"api,omitempty"`
	Census *Census     `json:"census,omitempty"` // on servers
}

// Agents returns the versions of rekindle that the node runs or has counted.
func (b Bulletin) Agents() (versions []string) {
	if b.Status != nil {
		versions = append(versions, b.Status.Agent.Version)
	}
	if b.Census != nil {
		for _, g := range b.Census.Groups {
			versions = append(versions, g.Agent)
		}
	}
	return versions
}

// TroublePrefix returns where nodes post their troubles on one day, in UTC. A prefix a day keeps listings short. Every node may write
// there, so these bulletins are claims.
func TroublePrefix(day time.Time) string {
	return storekey.Troubles(day.UTC().Format(time.DateOnly))
}

// recoveredSuffix ends the key of the bulletin with which a node withdraws its trouble.
const recoveredSuffix = ".recovered"

// TroubleKey returns the key under which a node posts a trouble or its end.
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

package condemned

import (
	"context"
	"errors"
	"maps"
	"net/url"
	"slices"
	"strconv"
	"sync/atomic"

	corev1 "k8s.io/api/core/v1"

	"rekindle/agent/controlplane/nodecontroller"
	"rekindle/agent/etcd"
	"rekindle/agent/node/peer"
	"rekindle/agent/status"
	"rekindle/agent/store"
)

const (
	// maxSuspects is how many instances fit into one request to Auto Scaling. If more Nodes are silent, they have a common cause and are
	// left alone.
	maxSuspects = 50
	kubeletPort = 10250
)

// SilentNodes has the silent Nodes while this master leads. It is safe for concurrent use, and outlives a Terminator.
type SilentNodes struct {
	silent atomic.Pointer[silence]
}

// silence lists the instances of silent Nodes, until ended returns an error.
type silence struct {
	instances []string
	ended     func() error
}

// Observe takes the Nodes while this master leads, which is until ctx ends.
func (n *SilentNodes) Observe(ctx context.Context, nodes map[string]*corev1.Node, instances map[string]nodecontroller.Identity) {
	s := &silence{ended: ctx.Err}
	for name, identity := range instances {
		if nodecontroller.IsSilent(nodes[name]) {
			s.instances = append(s.instances, identity.Instance)
		}
	}
	n.silent.Store(s)
}

func (n *SilentNodes) silentInstances() []string {
	if s := n.silent.Load(); s != nil && s.ended() == nil {
		return s.instances
	}
	return nil
}

// suspect is a silent instance that the cluster may be waiting for.
type suspect struct {
	member bool     // of etcd
	alone  bool     // no other member has its writes
	ports  []uint16 // on which its programs speak TLS
}

// suspects returns the suspects by instance ID. It sends no request while this master is ready and no Node is silent.
func (t *Terminator) suspects(ctx context.Context) (map[string]suspect, error) {
	silent, waits := t.SilentNodes.silentInstances(), t.Recorder.Snapshot().State != status.StateReady
	if len(silent) == 0 && !waits {
		return nil, nil
	}

	all := map[string]suspect{}
	for _, cluster := range []string{"main", "events"} {
		record, _, err := etcd.ReadLineage(ctx, t.Store, cluster)
		if errors.Is(err, store.ErrAbsent) {
			continue
		}
		if err != nil {
			return nil, err
		}
		for _, m := range record.Everyone() {
			if !m.IsForeign() && (waits || slices.Contains(silent, m.Instance)) {
				ports := append(all[m.Instance].ports, portOf(m.ClientURL), portOf(t.API), kubeletPort)
				alone := all[m.Instance].alone || len(record.Members) == 1
				all[m.Instance] = suspect{member: true, alone: alone, ports: slices.Compact(slices.Sorted(slices.Values(ports)))}
			}
		}
	}

	if len(all)+len(silent) <= maxSuspects {
		for _, id := range silent {
			if !all[id].member {
				all[id] = suspect{ports: []uint16{portOf(t.API), kubeletPort}}
			}
		}
	}

	others, _, _ := t.Others.Get()
	maps.DeleteFunc(all, func(id string, _ suspect) bool { return id == t.Self || peer.Gossips(others, id) })
	return all, nil
}

// portOf returns the port of an HTTPS URL.
func portOf(address string) uint16 {
	const https = 443
	parsed, err := url.Parse(address)
	if err != nil {
		return https
	}
	port, err := strconv.ParseUint(parsed.Port(), 10, 16)
	if err != nil {
		return https
	}
	return uint16(port)
}

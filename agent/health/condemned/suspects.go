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
	// maxSuspects is how many instances fit into one request to Auto Scaling. More silent Nodes have a common cause, and are left alone.
	maxSuspects = 50
	kubeletPort = 10250
)

// Leading is what the leading master knows. It is safe for concurrent use, and outlives an Ender.
type Leading struct {
	silent atomic.Pointer[silence]
}

// silence lists the instances of silent Nodes, until ended returns an error.
type silence struct {
	instances []string
	ended     func() error
}

// Observe takes the Nodes while this master leads, which is until ctx ends.
func (l *Leading) Observe(ctx context.Context, nodes map[string]*corev1.Node, instances map[string]nodecontroller.Identity) {
	s := &silence{ended: ctx.Err}
	for name, identity := range instances {
		if nodecontroller.IsSilent(nodes[name]) {
			s.instances = append(s.instances, identity.Instance)
		}
	}
	l.silent.Store(s)
}

func (l *Leading) silentInstances() []string {
	if s := l.silent.Load(); s != nil && s.ended() == nil {
		return s.instances
	}
	return nil
}

// suspect is an instance that may hold the cluster up.
type suspect struct {
	member bool     // of etcd
	alone  bool     // no other member has its writes
	ports  []uint16 // on which its programs speak TLS
}

// suspects returns them by instance. It costs no request while this master is ready and no Node is silent.
func (e *Ender) suspects(ctx context.Context) (map[string]suspect, error) {
	silent, waits := e.Leading.silentInstances(), e.Recorder.Snapshot().State != status.StateReady
	if len(silent) == 0 && !waits {
		return nil, nil
	}

	all := map[string]suspect{}
	for _, cluster := range []string{"main", "events"} {
		record, _, err := etcd.ReadLineage(ctx, e.Store, cluster)
		if errors.Is(err, store.ErrAbsent) {
			continue
		}
		if err != nil {
			return nil, err
		}
		for _, m := range record.Everyone() {
			if !m.IsForeign() && (waits || slices.Contains(silent, m.Instance)) {
				ports := append(all[m.Instance].ports, portOf(m.ClientURL), portOf(e.API), kubeletPort)
				alone := all[m.Instance].alone || len(record.Members) == 1
				all[m.Instance] = suspect{member: true, alone: alone, ports: slices.Compact(slices.Sorted(slices.Values(ports)))}
			}
		}
	}

	if len(all)+len(silent) <= maxSuspects {
		for _, id := range silent {
			if !all[id].member {
				all[id] = suspect{ports: []uint16{portOf(e.API), kubeletPort}}
			}
		}
	}

	others, _, _ := e.Others.Get()
	maps.DeleteFunc(all, func(id string, _ suspect) bool { return id == e.Self || peer.Gossips(others, id) })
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

package etcd

import (
	"cmp"
	"fmt"
	"maps"
	"strings"

	"sigs.k8s.io/yaml"

	"rekindle/agent/etcd/datadir"
	"rekindle/agent/plan"
)

// config merges the decision into the plan's base configuration. others lists the peers of a joining member, as name=URL.
//
// The state "new" is only written for the start that creates the cluster; after Confirm the agent replaces it with "existing". If the
// file kept "new", etcd would bootstrap an empty cluster after losing its data (etcd#12227).
func (r *Reconciler) config(member plan.Etcd, marker datadir.Marker, state string, others []string) ([]byte, error) {
	data, err := r.Path(datadir.Data(member.DataDir))
	if err != nil {
		return nil, err
	}
	merged := maps.Clone(member.Base)
	if merged == nil {
		merged = map[string]any{}
	}
	url := cmp.Or(marker.PeerURL, member.PeerURLOf(marker.Member))
	maps.Copy(merged, map[string]any{
		"name":                        marker.Member,
		"data-dir":                    data,
		"initial-cluster":             strings.Join(append(others, marker.Member+"="+url), ","),
		"initial-cluster-state":       state,
		"initial-cluster-token":       marker.Token,
		"initial-advertise-peer-urls": url,
		"advertise-client-urls":       member.ClientURLOf(marker.Member),
		"strict-reconfig-check":       true,
	})
	if member.Unit != "" { // a pod has its own file system, where the plan's paths apply unchanged
		if err := r.resolveTLSPaths(merged); err != nil {
			return nil, err
		}
	}
	text, err := yaml.Marshal(merged)
	if err != nil {
		return nil, fmt.Errorf("etcd %s: configuration: %w", member.Name, err)
	}
	return text, nil
}

// resolveTLSPaths replaces the certificate and key paths in a configuration with host paths.
func (r *Reconciler) resolveTLSPaths(config map[string]any) error {
	for _, name := range []string{"client-transport-security", "peer-transport-security"} {
		section, ok := config[name].(map[string]any)
		if !ok {
			continue
		}
		section = maps.Clone(section)
		for _, file := range []string{"cert-file", "key-file", "client-cert-file", "client-key-file", "trusted-ca-file"} {
			path, ok := section[file].(string)
			if !ok || path == "" {
				continue
			}
			real, err := r.Path(path)
			if err != nil {
				return err
			}
			section[file] = real
		}
		config[name] = section
	}
	return nil
}

package machine

import (
	"path"
	"slices"
	"strings"

	"rekindle/agent/apply"
	"rekindle/agent/health/readiness"
	"rekindle/agent/kubelet"
	"rekindle/agent/status/reasons"
)

// dependants lists, for a component or a service, the other components that change with it. A service of the agent counts as failed
// when it has a warning, so its dependants are the reasons of its warnings.
var dependants = map[string][]string{
	"kubelet.service":    {readiness.ComponentNode},
	"pod kube-apiserver": {"API server"},
	"pod kube-proxy":     {readiness.ComponentService},
	"discovery":          {string(reasons.GossipOff), string(reasons.APIProxyOff)},
	"metrics":            {string(reasons.MetricsNotServed)},
	"registry":           {string(reasons.ImagesNotServed)},
	"join server":        {string(reasons.JoinNotServed)},
}

// componentOf names the component that a change restarts, as a readiness.Failure does, or returns "".
func componentOf(change apply.Change) string {
	switch {
	case change.Kind == "unit":
		return change.Name
	case change.Kind == "etcd":
		return readiness.ComponentEtcd + change.Name
	case path.Dir(change.Name) == kubelet.ManifestDir:
		return "pod " + strings.TrimSuffix(path.Base(change.Name), path.Ext(change.Name))
	}
	return ""
}

// touches returns the components that a publication changes. Repairs of drift do not count.
func touches(preview apply.Report, settings []string) (all []string) {
	for _, change := range preview.Changes {
		if name := componentOf(change); name != "" && !change.Drift {
			all = append(all, name)
		}
	}
	for _, name := range slices.Concat(all, settings) {
		all = append(all, dependants[name]...)
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// sparesEtcd reports whether a turn only writes files and restarts static pods other than etcd's. Any unit or setting might stop etcd.
func sparesEtcd(preview apply.Report, settings []string) bool {
	return len(settings) == 0 && !slices.ContainsFunc(preview.Changes, func(change apply.Change) bool {
		return change.Kind == "unit" || change.Kind == "etcd" || strings.Contains(change.Name, "etcd")
	})
}

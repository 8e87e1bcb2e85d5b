package agent

import (
	"path"
	"reflect"
	"slices"
	"strings"

	"rekindle/agent/apply"
	"rekindle/agent/config"
	"rekindle/agent/human"
	"rekindle/agent/kubelet"
	"rekindle/agent/node"
	"rekindle/agent/plan"
)

// samePlan reports whether two nodes have the same plan, and are to run the same versions once the cluster allows it.
func samePlan(a, b *node.Node) bool {
	one, other := *a.Want, *b.Want
	one.Warnings, other.Warnings = nil, nil
	return digest(&one) == digest(&other) && a.Config.Kubernetes.Version == b.Config.Kubernetes.Version &&
		(a.Runs.Etcd == "" || a.Config.Etcd.Version == b.Config.Etcd.Version)
}

// sameServices reports whether services that were started for one node also suit the other.
func sameServices(a, b *node.Node) bool { return reflect.DeepEqual(settingsOf(a), settingsOf(b)) }

// serviceSettings are the inputs that the agent's services read only when they start.
type serviceSettings struct {
	config     config.Config
	plan       plan.Plan
	server     string
	registers  bool
	etcdPrefix *string
}

// settingsOf leaves out what reaches the machine through the plan alone. A new setting therefore restarts the agent until it is listed here.
func settingsOf(n *node.Node) serviceSettings {
	c, want := n.Config, n.Want
	s := serviceSettings{registers: n.Registers(), plan: plan.Plan{Role: want.Role, Node: want.Node, Authorities: want.Authorities,
		Certs: want.Certs, Etcd: want.Etcd}}
	for _, u := range want.Units {
		s.plan.Units = append(s.plan.Units, plan.Unit{Name: u.Name, State: u.State})
	}

	k := config.Kubernetes{APIEndpoint: c.Kubernetes.APIEndpoint}
	if server, api := node.OwnServer(want); api {
		s.server, s.etcdPrefix, k.EncryptionKeys = server, c.Kubernetes.APIServer.ExtraArgs["etcd-prefix"], c.Kubernetes.EncryptionKeys
		k.EncryptionConfig = c.Kubernetes.EncryptionConfig
	} else if len(want.Etcd) == 0 {
		c.Etcd = config.Etcd{}
	}
	c.Kubernetes, c.Kubelet, c.Containerd, c.Rollout, c.Environment = k, config.Kubelet{}, config.Containerd{}, config.Rollout{}, ""
	c.Hardening, c.Pool, c.Images = "", "", config.Images{}
	c.Env, c.Files, c.Patches, c.StaticPods, c.Units, c.Sysctls, c.Modules = nil, nil, nil, nil, nil, nil, nil
	s.config = c
	return s
}

// maxSummary limits how many changes summary names.
const maxSummary = 4

// summary names what a preview would restart, or else what it would change.
func summary(preview apply.Report) string {
	var restarts, others []string
	for _, change := range preview.Changes {
		switch {
		case change.Kind == "unit", change.Kind == "etcd":
			restarts = append(restarts, change.Name)
		case path.Dir(change.Name) == kubelet.ManifestDir:
			restarts = append(restarts, path.Base(change.Name))
		default:
			others = append(others, change.Name)
		}
	}

	names := restarts
	if len(names) == 0 {
		names = others
	}
	if len(names) == 0 {
		return "the agent"
	}
	slices.Sort(names)
	names = slices.Compact(names)
	if more := len(names) - maxSummary; more > 0 {
		names = append(names[:maxSummary], human.Thousands(more)+" more")
	}
	return strings.Join(names, ", ")
}

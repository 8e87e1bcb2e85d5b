package bulletin

import (
	"cmp"
	"maps"
	"regexp"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"rekindle/agent/config"
	"rekindle/agent/controlplane/nodecontroller"
	"rekindle/agent/node/peer"
	"rekindle/internal/human"
	"rekindle/internal/released"
)

// These limits keep NodeCounts small, whatever nodes claim about themselves.
const (
	maxNames  = 5 // in a group
	maxGroups = 100
	maxText   = 63 // bytes
)

// NodeCounts counts the cluster's nodes, as one server sees them.
type NodeCounts struct {
	// Kubernetes is true if the leading master counted the Nodes; other servers know only the nodes that discovery finds.
	Kubernetes bool    `json:"kubernetes"`
	Groups     []Group `json:"groups"` // nodes that are alike, by role and then the largest group first
	// Unreachable are the instances of masters and etcd nodes that have died or left.
	Unreachable []string `json:"unreachable,omitempty"`
	// PodNetworks is present if the leading master uses the overlay, or if a Node waits for a part of `kubernetes.podCIDRs`.
	PodNetworks PodNetworks `json:"podNetworks,omitzero"`
	// Inventory counts the nodes that run the same software, by pool. Only the leading master has it.
	Inventory []Software `json:"inventory,omitempty"`
}

// Group counts the nodes that are alike.
type Group struct {
	Role    string   `json:"role"`              // the nodes' role
	Kubelet string   `json:"kubelet,omitempty"` // their version of the kubelet
	Agent   string   `json:"agent,omitempty"`   // their version of rekindle
	State   string   `json:"state"`             // `ready`, `cordoned`, `not ready`, or `alive` if only discovery knows them
	Count   int      `json:"count"`             // how many they are
	Names   []string `json:"names,omitempty"`   // up to five of them, unless they are `alive`, or `ready` and well
	// Pressure is true if their kubelets are short of disk or process IDs, and refuse new pods.
	Pressure bool `json:"pressure,omitempty"`
	// Failing names the health checks that fail on them, such as `settings`.
	Failing string `json:"failing,omitempty"`
}

// ConditionProblem is the Node condition whose message begins each failing health check with its name and a colon.
const ConditionProblem corev1.NodeConditionType = "RekindleProblem"

// The states of a Group.
const (
	Ready    = "ready"
	Cordoned = "cordoned"
	NotReady = "not ready"
	Alive    = "alive" // the node has no Node, or the Nodes are unknown
)

// Nodes are the Nodes and what EC2 says of their instances, both by name.
type Nodes struct {
	All       map[string]*corev1.Node
	Instances map[string]nodecontroller.Identity

	Capacity config.PodCapacity
	Overlay  bool // this master uses the overlay
}

// Count counts the cluster's nodes. nodes is nil unless this master leads.
func Count(peers []peer.Status, nodes *Nodes) *NodeCounts {
	c := &NodeCounts{Kubernetes: nodes != nil}
	byName := map[string]Group{}
	for _, p := range peers {
		switch {
		case p.IsLive():
			byName[cmp.Or(p.Node, p.Instance)] = Group{Role: p.Role, Agent: p.Version, State: Alive}
		case p.API != "" || p.Etcd != "":
			c.Unreachable = append(c.Unreachable, p.Instance)
		}
	}
	slices.Sort(c.Unreachable)

	if nodes != nil {
		c.PodNetworks = nodes.podNetworks()
		for name, n := range nodes.All {
			claimed := byName[name]
			byName[name] = Group{Role: cmp.Or(nodes.Instances[name].Role, claimed.Role), Agent: claimed.Agent,
				Kubelet: n.Status.NodeInfo.KubeletVersion, State: stateOf(n), Pressure: refusesPods(n), Failing: failingChecks(n)}
		}
		c.Inventory = nodes.inventory(byName)
	}
	c.Groups = grouped(byName)
	return c
}

func stateOf(n *corev1.Node) string {
	switch {
	case !nodecontroller.Status(n, nil).Ready:
		return NotReady
	case n.Spec.Unschedulable:
		return Cordoned
	}
	return Ready
}

// refusesPods reports whether a kubelet admits only critical pods. With memory pressure alone, the kubelet also admits pods that have
// requests (Admit in Kubernetes' pkg/kubelet/eviction).
func refusesPods(n *corev1.Node) bool {
	return slices.ContainsFunc(n.Status.Conditions, func(c corev1.NodeCondition) bool {
		return c.Status == corev1.ConditionTrue && (c.Type == corev1.NodeDiskPressure || c.Type == corev1.NodePIDPressure)
	})
}

var checkName = regexp.MustCompile(`(?:^|; )([a-z-]+): `)

// failingChecks returns the names of the health checks that fail on a ready Node.
func failingChecks(n *corev1.Node) string {
	var names []string
	for _, c := range n.Status.Conditions {
		if c.Type != ConditionProblem || c.Status != corev1.ConditionTrue || stateOf(n) == NotReady {
			continue
		}
		for _, match := range checkName.FindAllStringSubmatch(c.Message, maxNames) {
			names = append(names, match[1])
		}
	}
	return strings.Join(names, ", ")
}

// groupKey is what the nodes of a Group have in common.
type groupKey struct {
	role, kubelet, agent, state, failing string
	pressure                             bool
}

func clean(claim string) string { return human.Truncate(human.OneLine(claim), maxText) }

// grouped merges the nodes that are alike. Beyond maxGroups it tells nodes apart only by their state and pressure.
func grouped(byName map[string]Group) []Group {
	groups := []Group{}
	index := map[groupKey]int{}
	for _, name := range slices.Sorted(maps.Keys(byName)) {
		n := byName[name]
		key := groupKey{clean(n.Role), clean(n.Kubelet), clean(n.Agent), n.State, clean(n.Failing), n.Pressure}
		if _, known := index[key]; !known && len(groups) >= maxGroups {
			key = groupKey{role: "(other)", state: n.State, pressure: n.Pressure}
		}
		if _, known := index[key]; !known {
			index[key] = len(groups)
			groups = append(groups, Group{Role: key.role, Kubelet: key.kubelet, Agent: key.agent, State: key.state,
				Pressure: key.pressure, Failing: key.failing})
		}

		g := &groups[index[key]]
		g.Count++
		well := n.State == Alive || n.State == Ready && !n.Pressure && n.Failing == ""
		needsName := !well || released.IsUnsupported(n.Agent)
		if needsName && len(g.Names) < maxNames {
			g.Names = append(g.Names, clean(name))
		}
	}

	slices.SortStableFunc(groups, func(a, b Group) int { return cmp.Or(strings.Compare(a.Role, b.Role), b.Count-a.Count) })
	return groups
}

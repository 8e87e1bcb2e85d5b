package bulletin

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// Software counts the nodes of one pool that run the same. The AMI is EC2's word, and the versions are the nodes' own.
type Software struct {
	Pool       string `json:"pool"`                 // the nodes' pool, or else their role
	Count      int    `json:"count"`                // how many they are
	AMI        string `json:"ami,omitempty"`        // their AMI
	System     string `json:"system,omitempty"`     // their operating system
	Kernel     string `json:"kernel,omitempty"`     // their version of Linux
	Agent      string `json:"agent,omitempty"`      // their version of rekindle
	Kubelet    string `json:"kubelet,omitempty"`    // their version of the kubelet
	Containerd string `json:"containerd,omitempty"` // their version of containerd
}

// maxSoftware limits an inventory. It allows for 100 pools that are halfway through a refresh.
const maxSoftware = 200

// inventory counts the nodes, which counted has by name.
func (nodes *Nodes) inventory(counted map[string]Group) (all []Software) {
	counts := map[Software]int{}
	for _, name := range slices.Sorted(maps.Keys(counted)) {
		g, instance := counted[name], nodes.Instances[name]
		s := Software{Pool: clean(cmp.Or(instance.Pool, g.Role)), AMI: instance.AMI, Agent: clean(g.Agent), Kubelet: clean(g.Kubelet)}
		if n := nodes.All[name]; n != nil {
			info := n.Status.NodeInfo
			s.System, s.Kernel, s.Containerd = clean(info.OSImage), clean(info.KernelVersion), clean(strings.TrimPrefix(info.ContainerRuntimeVersion, "containerd://"))
		}

		if counts[s] == 0 && len(counts) >= maxSoftware {
			s = Software{Pool: "(other)"}
		}
		counts[s]++
	}

	for s, count := range counts {
		s.Count = count
		all = append(all, s)
	}
	slices.SortFunc(all, func(a, b Software) int {
		return cmp.Or(strings.Compare(a.Pool, b.Pool), b.Count-a.Count, strings.Compare(fmt.Sprint(a), fmt.Sprint(b)))
	})
	return all
}

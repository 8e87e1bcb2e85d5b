package nodecontroller

import (
	"slices"

	corev1 "k8s.io/api/core/v1"

	"rekindle/agent/facts"
)

// Identity is what EC2 says about a Node's instance. A text is "" if EC2 does not say.
type Identity struct {
	Instance   string
	Role, Pool string // from its tags
	Arch, Zone string
	AMI        string
	Off        bool // it is stopped or terminated, or on its way there
}

// identities returns them by the names of the Nodes that EC2 has confirmed to be those instances'.
func (c *Controller) identities(nodes map[string]*corev1.Node) map[string]Identity {
	all := map[string]Identity{}
	for name, n := range nodes {
		q := c.queries[c.EC2.instance(n)]
		if q == nil || !slices.Contains(q.instance.Names, name) {
			continue
		}

		i := q.instance
		_, role, _ := facts.ParseTags(i.Tags) // conflicting tags name no role
		all[name] = Identity{Instance: i.ID, Role: role, Pool: i.Tags[facts.TagPool], Arch: i.Arch, Zone: i.Zone,
			AMI: i.AMI, Off: !i.State.Up()}
	}
	return all
}

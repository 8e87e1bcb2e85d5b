package cloud

import "slices"

// This file follows the Auto Scaling User Guide's "Rebalancing activities" and "Instance maintenance policies".

// SetSubnets changes where a group launches. The group then moves its members out of the other subnets.
func (c *Cloud) SetSubnets(name string, subnets ...string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if g := c.groups[name]; g != nil {
		g.Subnets = subnets
		c.tick()
	}
}

// rebalance moves one member at a time from the fullest zone to the emptiest. The successor is launched first, unless the group's
// maintenance policy leaves no room for that.
func (c *Cloud) rebalance(g *group) {
	if g.moving != nil && (g.moving.leaving() || g.refresh != nil) {
		g.moving = nil
	}
	unsettled := slices.ContainsFunc(g.members, func(m *member) bool { return m.lifecycle != inService })
	if unsettled || g.refresh != nil || g.suspended["AZRebalance"] || g.suspended["Launch"] || g.suspended["Terminate"] {
		return
	}

	if g.moving == nil && len(g.members) == g.Desired {
		g.moving = c.misplaced(g)
	}
	if g.moving != nil && len(g.members) == c.target(g) {
		c.leave(g, g.moving)
		g.moving = nil
	}
}

// misplaced returns a member whose subnet has left the group, or has two members more than another subnet. Otherwise it returns nil.
func (c *Cloud) misplaced(g *group) *member {
	subnets := c.subnetsOf(g)
	fewest := g.count(slices.MinFunc(subnets, func(a, b string) int { return g.count(a) - g.count(b) }))
	for _, m := range g.members {
		if !slices.Contains(subnets, m.SubnetID) || g.count(m.SubnetID) > fewest+1 {
			return m
		}
	}
	return nil
}

func (g *group) rebalancesByLaunch() bool {
	return g.moving != nil && (g.Maintenance == nil || g.Maintenance.MaxHealthyPercentage > 100)
}

// subnetsOf returns the IDs of a group's subnets.
func (c *Cloud) subnetsOf(g *group) (ids []string) {
	if len(g.Subnets) > 0 {
		return g.Subnets
	}
	for _, s := range c.subnets {
		ids = append(ids, s.ID)
	}
	return ids
}

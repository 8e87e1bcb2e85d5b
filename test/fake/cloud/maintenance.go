package cloud

import "slices"

// Maintenance is an instance maintenance policy, in percent of the desired capacity.
type Maintenance struct {
	MinHealthyPercentage, MaxHealthyPercentage int
}

// LaunchBeforeTerminate changes the account setting of that name. It gives groups without a maintenance policy one of 100 and 110
// (Auto Scaling User Guide, "Launch replacement instances before terminating old ones").
func (c *Cloud) LaunchBeforeTerminate(enabled bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.launchFirst = enabled
}

// awaitsSuccessor reports whether an unhealthy member stays in service, because too few others are. One that no longer runs never does.
func (c *Cloud) awaitsSuccessor(g *group, m *member) bool {
	if _, down := m.down(); down || m.health == "Healthy" || m.lifecycle != inService || !g.replacesUnhealthy() {
		return false
	}

	least := 0
	switch {
	case g.Maintenance != nil:
		least = g.Maintenance.MinHealthyPercentage
	case c.launchFirst:
		least = 100
	}
	healthy := slices.DeleteFunc(slices.Clone(g.members), func(o *member) bool { return o.lifecycle != inService || o.health != "Healthy" })
	return 100*len(healthy) < least*g.Desired
}

// replacesUnhealthy follows the User Guide's "How suspended processes affect other processes".
func (g *group) replacesUnhealthy() bool {
	return !g.suspended["ReplaceUnhealthy"] && !g.suspended["Terminate"]
}

func describeAccountSettings(a *call) (any, error) {
	type setting struct{ Name, Value, EnforcementType string }
	launchFirst := setting{Name: "launchBeforeTerminate", Value: "disabled", EnforcementType: "none"}
	if a.launchFirst {
		launchFirst.Value = "enabled"
	}
	return struct {
		Settings []setting `xml:"Settings>member"`
	}{[]setting{launchFirst}}, nil
}

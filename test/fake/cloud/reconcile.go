package cloud

import (
	"cmp"
	"maps"
	"slices"
	"time"
)

// launchRetry is how long a group waits after a failed launch.
const launchRetry = 30 * time.Second

// reconcileGroups brings every group closer to its desired count.
func (c *Cloud) reconcileGroups() {
	for _, name := range slices.Sorted(maps.Keys(c.groups)) {
		g := c.groups[name]
		c.openHooks(g)
		c.expireWaits(g)
		c.checkHealth(g)
		g.dropEnded()
		c.replace(g)
		c.rebalance(g)
		c.scale(g)
		c.fill(g)
	}
}

// dropEnded removes the members whose termination is complete.
func (g *group) dropEnded() {
	g.members = slices.DeleteFunc(g.members, func(m *member) bool { return m.lifecycle == proceeding && m.state == "terminated" })
}

func (c *Cloud) scale(g *group) {
	staying := slices.DeleteFunc(slices.Clone(g.members), func(m *member) bool {
		return m.leaving() || m.lifecycle == standby || c.awaitsSuccessor(g, m)
	})
	for n := len(staying); n > c.target(g) && !g.suspended["Terminate"]; n-- {
		// In the fullest zone, AWS terminates the instance with the oldest template.
		victim := slices.MinFunc(staying, func(a, b *member) int {
			return cmp.Or(g.count(b.SubnetID)-g.count(a.SubnetID), a.version-b.version)
		})
		staying = slices.DeleteFunc(staying, func(m *member) bool { return m == victim })
		if g.Reuse && victim.lifecycle == inService {
			c.giveBack(g, victim)
		} else {
			c.leave(g, victim)
		}
	}
	for n := len(staying); n < c.target(g) && !g.suspended["Launch"] && !c.now().Before(g.notBefore); n++ {
		if c.enter(g) != nil {
			return
		}
	}
}

// enter puts one instance into service, from the warm pool if possible.
func (c *Cloud) enter(g *group) (err error) {
	m := c.take(g)
	if m == nil {
		if m, err = c.join(g); err != nil {
			return err
		}
	}
	g.members = append(g.members, m)
	c.transit(g, m, pending, Launching, g.HookDelay)
	return nil
}

// join launches one instance into the subnet with the fewest members.
func (c *Cloud) join(g *group) (*member, error) {
	spec := g.Template
	spec.Tags = maps.Clone(spec.Tags)
	if spec.Tags == nil {
		spec.Tags = map[string]string{}
	}
	maps.Copy(spec.Tags, g.Tags)
	spec.SubnetID = slices.MinFunc(c.subnetsOf(g), func(a, b string) int {
		return cmp.Or(g.count(a)-g.count(b), g.countAged(b)-g.countAged(a))
	})
	i, err := c.launch(spec, g.Name)
	g.record(c.now(), "Launching a new EC2 instance", err)
	if err != nil {
		c.log.Warn("launch failed", "group", g.Name, "error", err)
		g.notBefore = c.now().Add(launchRetry)
		return nil, err
	}
	return &member{Instance: i, health: "Healthy", version: g.version}, nil
}

// leave terminates a member, after its termination hooks if there are any.
func (c *Cloud) leave(g *group, m *member) {
	m.times.Condemned = c.now()
	switch {
	case m.pooled():
		c.transit(g, m, warmed+terminating, Terminating, g.HookDelay)
	case m.lifecycle == inService:
		c.transit(g, m, terminating, Terminating, g.HookDelay+g.Deregistration)
	default:
		c.transit(g, m, terminating, Terminating, g.HookDelay)
	}
}

// end has EC2 terminate a member whose hooks are over.
func (c *Cloud) end(g *group, m *member) {
	if !m.leaving() {
		m.times.Condemned = c.now()
	}
	m.lifecycle = proceeding
	g.warm = slices.DeleteFunc(g.warm, func(o *member) bool { return o == m })
	g.record(c.now(), "Terminating EC2 instance: "+m.ID, nil)
	c.terminate(m.Instance)
	g.dropEnded()
}

func (g *group) count(subnet string) int {
	n := 0
	for _, m := range g.members {
		if m.SubnetID == subnet && !m.leaving() {
			n++
		}
	}
	return n
}

func (g *group) record(now time.Time, what string, err error) {
	a := Activity{Time: now, Description: what, Status: "Successful"}
	if err != nil {
		a.Status, a.Message = "Failed", err.Error()
	}
	g.activities = append(g.activities, a)
}

package cloud

import (
	"slices"
	"strings"
)

// warmed begins all states in a warm pool. An instance is stopped once it has entered the pool.
const (
	warmed = "Warmed:"
	warm   = warmed + "Stopped"
)

// pooled reports whether the instance is in the warm pool or entering it.
func (m *member) pooled() bool { return strings.HasPrefix(m.lifecycle, warmed) }

// SetWarmPool changes how many instances a group keeps in its warm pool.
func (c *Cloud) SetWarmPool(name string, size int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if g := c.groups[name]; g != nil {
		g.WarmPool = size
		c.tick()
	}
}

// DeleteWarmPool terminates the instances in a group's warm pool, after their termination hooks.
func (c *Cloud) DeleteWarmPool(name string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if g := c.groups[name]; g != nil {
		g.WarmPool = 0
		for _, m := range slices.Clone(g.warm) {
			c.leave(g, m)
		}
	}
}

// fill launches instances into the warm pool. Launch hooks run twice: before an instance is stopped, and when it enters service.
func (c *Cloud) fill(g *group) {
	g.warm = slices.DeleteFunc(g.warm, func(m *member) bool { return m.gone() })
	for len(g.warm) < g.WarmPool && !g.suspended["Launch"] && !c.now().Before(g.notBefore) {
		m, err := c.join(g)
		if err != nil {
			return
		}
		g.warm = append(g.warm, m)
		c.transit(g, m, warmed+pending, Launching, g.HookDelay)
	}
}

// giveBack moves a member from service to the warm pool. That runs the termination hooks.
func (c *Cloud) giveBack(g *group, m *member) {
	g.members = slices.DeleteFunc(g.members, func(o *member) bool { return o == m })
	g.warm = append(g.warm, m)
	c.transit(g, m, warmed+pending, Terminating, g.HookDelay+g.Deregistration)
}

// shelve stops an instance that has finished warming up.
func (c *Cloud) shelve(m *member) {
	m.lifecycle = warm
	_ = c.stop(m.ID) // fails only if the instance is gone
}

// take removes a ready instance from the warm pool and starts it. It returns nil if there is none.
func (c *Cloud) take(g *group) *member {
	for i, m := range g.warm {
		if m.lifecycle == warm && c.start(m.ID) == nil {
			g.warm = slices.Delete(g.warm, i, i+1)
			return m
		}
	}
	return nil
}

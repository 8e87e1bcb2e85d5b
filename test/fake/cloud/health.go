package cloud

import (
	"slices"
	"strings"
)

// checkHealth marks the members that fail a check, and terminates the unhealthy ones. A member that is already stopped or terminated
// goes through the termination hooks like any other (AWS Support, quoted in getsocial-rnd/ecs-drain-lambda#6).
func (c *Cloud) checkHealth(g *group) {
	for _, m := range slices.Clone(g.members) {
		if m.leaving() || m.lifecycle == standby {
			continue
		}
		wait, failing := c.failing(g, m)
		if failing && m.health == "Healthy" && !g.suspended["HealthCheck"] && !c.now().Before(wait.to) {
			m.health, m.delayed = "Unhealthy", append(m.delayed, wait)
		}
		if m.health == "Unhealthy" && g.replacesUnhealthy() && !c.awaitsSuccessor(g, m) {
			c.leave(g, m)
		}
	}
}

// failing returns since when a member fails a check, and when its group notices. The grace period does not protect an instance that no
// longer runs (Auto Scaling User Guide, "Set the health check grace period").
func (c *Cloud) failing(g *group, m *member) (span, bool) {
	d := c.opts.Delays
	if since, down := m.down(); down {
		return span{since, since.Add(d.NoticeEnded)}, true
	}

	checksEBS := slices.Contains(strings.Split(g.HealthChecks, ","), "EBS")
	impaired := m.impairment.InstanceCheck || m.impairment.EBSCheck && checksEBS
	since := m.times.Impaired
	return span{since, since.Add(d.StatusCheck + d.NoticeImpaired)}, impaired && m.lifecycle == inService && !c.inGrace(g, m)
}

// inGrace reports whether a member's grace period has yet to end. It begins when the member enters service.
func (c *Cloud) inGrace(g *group, m *member) bool {
	return g.GracePeriod > 0 && (m.served.IsZero() || c.now().Sub(m.served) < g.GracePeriod)
}

// setInstanceHealth has no effect during the grace period, unless ShouldRespectGracePeriod is false.
func setInstanceHealth(a *call) (any, error) {
	g, m := a.member(a.form.get("InstanceId"))
	health := a.form.get("HealthStatus")
	switch {
	case m == nil:
		return nil, validation("Instance Id not found - %s", a.form.get("InstanceId"))
	case health != "Healthy" && health != "Unhealthy":
		return nil, validation("Valid instance health states are: [Healthy, Unhealthy]")
	case health == "Unhealthy" && a.inGrace(g, m) && a.form.get("ShouldRespectGracePeriod") != "false":
		return struct{}{}, nil
	}

	m.health = health
	a.tick()
	return struct{}{}, nil
}

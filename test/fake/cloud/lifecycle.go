package cloud

import (
	"slices"
	"time"
)

// wait is a pending lifecycle action.
type wait struct {
	Hook
	token    string
	deadline time.Time // extended by heartbeats
	limit    time.Time // latest possible deadline
}

// maxWait caps a lifecycle action despite heartbeats. The cap is 100 heartbeat timeouts if that is less.
const maxWait = 48 * time.Hour

// transition is a change of state whose hooks have not opened yet.
type transition struct {
	hooks string // Launching or Terminating
	opens time.Time
}

// transit puts a member into a state, and opens the hooks of that transition after a delay.
func (c *Cloud) transit(g *group, m *member, state, hooks string, delay time.Duration) {
	m.lifecycle, m.waits, m.next = state, nil, &transition{hooks: hooks, opens: c.now().Add(delay)}
	if c.due(m) {
		c.open(g, m)
	}
}

// due reports whether a member's hooks open now. Launch hooks wait until the instance runs.
func (c *Cloud) due(m *member) bool {
	return m.next != nil && !c.now().Before(m.next.opens) && (m.leaving() || m.state != "pending")
}

func (c *Cloud) openHooks(g *group) {
	for _, m := range g.all() {
		if c.due(m) {
			c.open(g, m)
		}
	}
}

func (c *Cloud) open(g *group, m *member) {
	m.waits, m.next = c.begin(g, m.next.hooks), nil
	if len(m.waits) == 0 {
		c.proceed(g, m)
		return
	}
	m.lifecycle += ":Wait"
}

// proceed ends a transition.
func (c *Cloud) proceed(g *group, m *member) {
	switch {
	case m.leaving():
		c.end(g, m)
	case m.pooled():
		c.shelve(m)
	default:
		m.lifecycle, m.served, g.abandoned = inService, c.now(), 0
	}
}

func (c *Cloud) begin(g *group, transition string) []*wait {
	var all []*wait
	for _, h := range g.Hooks {
		if h.Transition == transition {
			now := c.now()
			all = append(all, &wait{h, c.id("token"), now.Add(h.Heartbeat), now.Add(min(maxWait, 100*h.Heartbeat))})
		}
	}
	return all
}

func (c *Cloud) expireWaits(g *group) {
	for _, m := range g.all() {
		for _, w := range slices.Clone(m.waits) {
			if !c.now().Before(w.deadline) {
				c.complete(g, m, w, w.Default)
			}
		}
	}
}

// complete finishes one lifecycle action. A launching instance proceeds once all its actions continue, and is terminated if one is
// abandoned. A terminating instance is terminated once all finish or one is abandoned, unless the group then retains it.
func (c *Cloud) complete(g *group, m *member, w *wait, result string) {
	m.waits = slices.DeleteFunc(m.waits, func(o *wait) bool { return o == w })
	switch {
	case result == "ABANDON" && g.Retains && m.leaving():
		m.waits, m.lifecycle = nil, retained
	case result == "ABANDON":
		if !m.leaving() { // a group slows down if its launches keep being abandoned (User Guide, "Considerations and limitations for lifecycle hooks")
			g.notBefore = c.now().Add(time.Duration(g.abandoned) * launchRetry)
			g.abandoned++
		}
		m.waits = nil
		c.end(g, m)
	case len(m.waits) == 0:
		c.proceed(g, m)
	}
}

// targetState returns the IMDS value of autoscaling/target-lifecycle-state.
func (c *Cloud) targetState(i *Instance) string {
	_, m := c.member(i.ID)
	switch {
	case m == nil:
		return ""
	case m.leaving() && m.pooled():
		return warmed + "Terminated"
	case m.leaving():
		return "Terminated"
	case m.pooled():
		return warm
	case m.lifecycle == standby:
		return standby
	default:
		return inService
	}
}

// findWait finds the wait that a request is about, by token or by instance.
func (a *call) findWait() (*group, *member, *wait, error) {
	g := a.groups[a.form.get("AutoScalingGroupName")]
	if g == nil {
		return nil, nil, nil, validation("AutoScalingGroup name not found - null")
	}
	id, token, hook := a.form.get("InstanceId"), a.form.get("LifecycleActionToken"), a.form.get("LifecycleHookName")
	for _, m := range g.all() {
		for _, w := range m.waits {
			if w.Name == hook && (id == "" || id == m.ID) && (token == "" || token == w.token) && id+token != "" {
				return g, m, w, nil
			}
		}
	}
	return nil, nil, nil, validation("No active Lifecycle Action found with instance ID %s", id)
}

func completeLifecycleAction(a *call) (any, error) {
	g, m, w, err := a.findWait()
	if err != nil {
		return nil, err
	}
	result := a.form.get("LifecycleActionResult")
	if result != "CONTINUE" && result != "ABANDON" {
		return nil, validation("Invalid value '%s' for LifecycleActionResult", result)
	}
	a.complete(g, m, w, result)
	a.tick()
	return struct{}{}, nil
}

func recordLifecycleActionHeartbeat(a *call) (any, error) {
	_, _, w, err := a.findWait()
	if err != nil {
		return nil, err
	}
	w.deadline = a.now().Add(w.Heartbeat)
	if w.deadline.After(w.limit) {
		w.deadline = w.limit
	}
	return struct{}{}, nil
}

func describeLifecycleHooks(a *call) (any, error) {
	type hook struct {
		Group      string `xml:"AutoScalingGroupName"`
		Name       string `xml:"LifecycleHookName"`
		Transition string `xml:"LifecycleTransition"`
		Default    string `xml:"DefaultResult"`
		Heartbeat  int    `xml:"HeartbeatTimeout"`
		Global     int    `xml:"GlobalTimeout"`
	}
	g := a.groups[a.form.get("AutoScalingGroupName")]
	if g == nil {
		return nil, validation("AutoScalingGroup name not found - null")
	}
	wanted := a.form.list("LifecycleHookNames.member")
	var out struct {
		Hooks []hook `xml:"LifecycleHooks>member"`
	}
	for _, h := range g.Hooks {
		if len(wanted) == 0 || slices.Contains(wanted, h.Name) {
			limit := min(maxWait, 100*h.Heartbeat)
			out.Hooks = append(out.Hooks, hook{
				g.Name, h.Name, h.Transition, h.Default, int(h.Heartbeat / time.Second), int(limit / time.Second),
			})
		}
	}
	return out, nil
}

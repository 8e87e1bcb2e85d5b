package cloud

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"
)

// This file follows the Auto Scaling User Guide: "How an instance refresh works", "Understand the default values for an instance
// refresh", "Add checkpoints to an instance refresh" and "Cancel an instance refresh".

// Refresh configures an instance refresh, like the preferences of StartInstanceRefresh.
type Refresh struct {
	// MinHealthy is the percentage of the desired count that stays in service, rounded up. The group terminates as many members at once as
	// this allows, but at least one. With 100, the group launches each replacement first.
	MinHealthy int
	// MaxHealthy defaults to 100. Above 100, the group first launches replacements up to this percentage, then terminates as many old members.
	MaxHealthy int
	// Warmup is how long a replacement must be in service before the refresh continues.
	Warmup time.Duration
	// SkipMatching keeps the members that have the group's version of the launch template.
	SkipMatching bool
	// Checkpoints are percentages of the desired count, in ascending order. The refresh pauses for CheckpointDelay at each, and ends at
	// the last.
	Checkpoints     []int
	CheckpointDelay time.Duration
}

// The states of a refresh. AWS also passes through Pending.
const (
	InProgress = "InProgress"
	Successful = "Successful"
	Failed     = "Failed"
	Cancelling = "Cancelling"
	Cancelled  = "Cancelled"
)

// refreshGivesUp is how long a refresh may go without replacing a member. The group keeps its template afterwards.
const refreshGivesUp = time.Hour

// refresh is an instance refresh.
type refresh struct {
	Refresh
	id             string
	old            []string // the members that it replaces
	status, reason string
	began, ended   time.Time
	advanced       time.Time // when it last terminated a member, or went on after a checkpoint
	left, percent  int       // as of its last step
}

// Refresh starts an instance refresh. The group is Refreshing until the refresh has succeeded, has failed or is cancelled.
func (c *Cloud) Refresh(name string, how Refresh) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	g := c.groups[name]
	switch {
	case g == nil:
		return validation("AutoScalingGroup name not found - no such group: %s", name)
	case g.refresh != nil:
		return errorf(400, "InstanceRefreshInProgress", "An Instance Refresh is already in progress for group %s.", name)
	}

	r := &refresh{Refresh: how, id: c.id("refresh"), status: InProgress, began: c.now(), advanced: c.now()}
	for _, m := range g.members {
		if matches := how.SkipMatching && m.version == g.version; m.state != "terminated" && !matches {
			r.old = append(r.old, m.ID)
		}
	}
	g.refresh, g.refreshes = r, append(g.refreshes, r)
	c.tick()
	return nil
}

// CancelRefresh ends a group's refresh, if it has one, as soon as no launch is pending. The members that were replaced stay as they are.
func (c *Cloud) CancelRefresh(name string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if g := c.groups[name]; g != nil && g.refresh != nil {
		g.refresh.status = Cancelling
		c.tick()
	}
}

func (c *Cloud) endRefresh(g *group, status, reason string) {
	g.refresh.status, g.refresh.reason, g.refresh.ended = status, reason, c.now()
	g.refresh = nil
}

// aged returns the in-service members that the refresh replaces before its next checkpoint.
func (c *Cloud) aged(g *group) (all []*member) {
	r := g.refresh
	if r == nil || c.now().Before(r.advanced) {
		return nil
	}
	for _, m := range g.members {
		if m.lifecycle == inService && slices.Contains(r.old, m.ID) {
			all = append(all, m)
		}
	}

	if len(r.Checkpoints) > 0 {
		stay := g.Desired * (100 - r.Checkpoints[0]) / 100
		all = all[:max(0, len(all)-stay)]
	}
	return all
}

// target returns the group's target size. It exceeds Desired while a refresh or a rebalancing launches replacements first.
func (c *Cloud) target(g *group) int {
	r := g.refresh
	switch {
	case r == nil && g.rebalancesByLaunch():
		return g.Desired + 1
	case r == nil, r.MaxHealthy <= 100 && r.MinHealthy < 100:
		return g.Desired
	}
	return g.Desired + min(max(1, g.Desired*(r.MaxHealthy-100)/100), len(c.aged(g)))
}

// replace advances a refresh by taking the next batch of old members out of service.
func (c *Cloud) replace(g *group) {
	r := g.refresh
	if r == nil {
		return
	}
	launches := slices.ContainsFunc(g.members, func(m *member) bool { return strings.HasPrefix(m.lifecycle, pending) })
	if r.status == Cancelling && !launches {
		c.endRefresh(g, Cancelled, "Cancelled due to user request.")
	}
	if r.status != InProgress || c.now().Before(r.advanced) {
		return
	}

	ready, warming, remaining := 0, "", 0
	for _, m := range g.members {
		isOld := slices.Contains(r.old, m.ID)
		if isOld {
			remaining++
		}
		switch {
		case m.lifecycle == inService && (isOld || c.now().Sub(m.served) >= r.Warmup):
			ready++
		case !m.leaving():
			warming = m.ID
		}
	}
	r.left, r.percent = remaining, 100-100*remaining/max(1, len(r.old))

	old, ending := c.aged(g), slices.ContainsFunc(g.members, func(m *member) bool { return m.leaving() && slices.Contains(r.old, m.ID) })
	switch {
	case ready < c.target(g) && !launches && c.now().Sub(r.advanced) >= refreshGivesUp:
		c.endRefresh(g, Failed, "Timed out waiting for instances to become healthy.")
	case ready < c.target(g):
		r.reason = "Waiting for instances to warm up before continuing. For example: " + cmp.Or(warming, "a new instance") + " is warming up."
	case len(old) > 0 && g.suspended["Terminate"]:
		r.reason = "Paused because the Terminate process is suspended."
	case len(old) > 0:
		c.retire(g, old)
	case ending:
		r.reason = "Waiting for instances to terminate before continuing."
	case len(r.Checkpoints) > 1:
		r.reason = fmt.Sprintf("Waiting at the checkpoint of %d percent.", r.Checkpoints[0])
		r.Checkpoints, r.advanced = r.Checkpoints[1:], c.now().Add(r.CheckpointDelay)
	case remaining == 0 || len(r.Checkpoints) == 1:
		c.endRefresh(g, Successful, "")
	}
}

// retire terminates one batch of old members, from the fullest zones.
func (c *Cloud) retire(g *group, old []*member) {
	count := c.target(g) - g.Desired
	if count == 0 {
		count = max(1, g.Desired*(100-g.refresh.MinHealthy)/100)
	}
	for range min(count, len(old)) {
		slices.SortStableFunc(old, func(a, b *member) int { return g.count(b.SubnetID) - g.count(a.SubnetID) })
		c.leave(g, old[0])
		old = old[1:]
	}
	g.refresh.advanced = c.now()
}

// describeInstanceRefreshes lists the newest first.
func describeInstanceRefreshes(a *call) (any, error) {
	type described struct {
		ID      string `xml:"InstanceRefreshId"`
		Group   string `xml:"AutoScalingGroupName"`
		Status  string
		Reason  string `xml:"StatusReason,omitempty"`
		Start   string `xml:"StartTime"`
		End     string `xml:"EndTime,omitempty"`
		Percent int    `xml:"PercentageComplete"`
		Left    int    `xml:"InstancesToUpdate"`
	}
	g := a.groups[a.form.get("AutoScalingGroupName")]
	if g == nil {
		return nil, validation("AutoScalingGroup name not found - no such group: %s", a.form.get("AutoScalingGroupName"))
	}

	var all []described
	for _, r := range slices.Backward(g.refreshes) {
		d := described{ID: r.id, Group: g.Name, Status: r.status, Reason: r.reason, Start: timestamp(r.began), Percent: r.percent, Left: r.left}
		if !r.ended.IsZero() {
			d.End = timestamp(r.ended)
		}
		all = append(all, d)
	}
	items, next, err := groupPage(a, all, 100)
	return struct {
		Refreshes []described `xml:"InstanceRefreshes>member"`
		NextToken string      `xml:",omitempty"`
	}{items, next}, err
}

// countAged returns how many members in a subnet the refresh has yet to replace.
func (g *group) countAged(subnet string) (n int) {
	for _, m := range g.members {
		if g.refresh != nil && m.SubnetID == subnet && !m.leaving() && slices.Contains(g.refresh.old, m.ID) {
			n++
		}
	}
	return n
}

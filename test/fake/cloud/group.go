package cloud

import (
	"maps"
	"slices"
	"strings"
	"time"
)

// Lifecycle transitions, for [Hook].
const (
	Launching   = "autoscaling:EC2_INSTANCE_LAUNCHING"
	Terminating = "autoscaling:EC2_INSTANCE_TERMINATING"
)

// GroupSpec is an Auto Scaling group with its launch template.
type GroupSpec struct {
	Name     string
	Desired  int
	Min, Max int // Max 0: no limit
	Template InstanceSpec
	Tags     map[string]string // propagated at launch
	Subnets  []string          // ids; default all. New instances go to the subnet with the fewest members.
	Hooks    []Hook
	WarmPool int  // number of extra instances kept initialized and stopped
	Reuse    bool // a scale-in returns instances to the warm pool

	// HookDelay is how long an instance is Pending or Terminating before its hooks open. IMDS has the target state from the start.
	HookDelay time.Duration
	// Deregistration is how long the group's load balancers take to drain an instance in service. Termination hooks open after it.
	Deregistration time.Duration

	// HealthChecks is HealthCheckType: EC2, which is the default, or EC2,EBS.
	HealthChecks string
	// GracePeriod is how long a member is in service before failed status checks count.
	GracePeriod time.Duration

	// Maintenance is the instance maintenance policy. Without one, the account's setting applies: see [Cloud.LaunchBeforeTerminate].
	Maintenance *Maintenance
	// Retains is an instance lifecycle policy that keeps a member whose termination hook is abandoned.
	Retains bool
}

// Hook is a lifecycle hook.
type Hook struct {
	Name       string
	Transition string        // Launching or Terminating
	Heartbeat  time.Duration // default one hour
	Default    string        // CONTINUE, or by default ABANDON
}

// Group is a snapshot of an Auto Scaling group.
type Group struct {
	GroupSpec
	Members    []Member
	Activities []Activity
	Refreshing bool // an instance refresh is under way
}

// Living returns the members that are not gone. One that is gone stays in the group until its termination hooks are over.
func (g Group) Living() []Member {
	return slices.DeleteFunc(slices.Clone(g.Members), func(m Member) bool { return m.Gone })
}

// Member is an instance of a group.
type Member struct {
	InstanceID, Zone string
	// State is InService, Standby, Terminating:Retained or Warmed:Stopped. It can also be Pending or Terminating, with Warmed: before
	// and :Wait or :Proceed after.
	State  string
	Health string // Healthy, Unhealthy
	Gone   bool   // EC2 says shutting-down or terminated
}

// Activity is a launch or termination that the group undertook.
type Activity struct {
	Time        time.Time
	Description string
	Status      string // Successful, Failed
	Message     string // failure reason
}

type group struct {
	GroupSpec
	members    []*member
	warm       []*member // the warm pool
	activities []Activity
	suspended  map[string]bool
	notBefore  time.Time // earliest time for the next launch
	version    int       // of the launch template, from 1
	refresh    *refresh  // the one in progress, or nil
	refreshes  []*refresh
	moving     *member // the member that a rebalancing is about to terminate, or nil
	abandoned  int     // launches in a row that were abandoned
}

type member struct {
	*Instance
	version   int // of the launch template
	lifecycle string
	served    time.Time // when it entered service
	health    string
	waits     []*wait
	next      *transition // nil unless the hooks have yet to open
}

// Lifecycle states. While hooks are open, a state ends with :Wait.
const (
	pending     = "Pending"
	inService   = "InService"
	standby     = "Standby"
	terminating = "Terminating"
	retained    = terminating + ":Retained"
	proceeding  = terminating + ":Proceed" // the hooks are over, and EC2 has yet to say terminated
)

// all returns the members and the warm pool's instances.
func (g *group) all() []*member { return slices.Concat(g.members, g.warm) }

func (m *member) leaving() bool { return strings.Contains(m.lifecycle, terminating) }

// CreateGroup makes a group and launches its instances.
func (c *Cloud) CreateGroup(spec GroupSpec) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if _, found := c.groups[spec.Name]; found || spec.Name == "" {
		return errorf(400, "AlreadyExists", "AutoScalingGroup by this name already exists - %s", spec.Name)
	}
	for _, id := range spec.Subnets {
		if _, err := c.subnet(id, ""); err != nil {
			return err
		}
	}
	spec.Hooks = slices.Clone(spec.Hooks)
	for i := range spec.Hooks {
		h := &spec.Hooks[i]
		if h.Heartbeat == 0 {
			h.Heartbeat = time.Hour
		}
		if h.Default == "" {
			h.Default = "ABANDON"
		}
	}
	c.groups[spec.Name] = &group{GroupSpec: spec, version: 1, suspended: map[string]bool{}}
	c.tick()
	return nil
}

// DeleteGroup terminates the instances of a group, without hooks, and forgets it.
func (c *Cloud) DeleteGroup(name string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if g := c.groups[name]; g != nil {
		delete(c.groups, name)
		for _, m := range g.all() {
			c.terminate(m.Instance)
		}
	}
}

// SetDesired changes how many instances a group keeps.
func (c *Cloud) SetDesired(name string, n int) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.setDesired(name, n)
}

func (c *Cloud) setDesired(name string, n int) error {
	g := c.groups[name]
	switch {
	case g == nil:
		return validation("AutoScalingGroup name not found - no such group: %s", name)
	case g.Max > 0 && n > g.Max:
		return validation("New SetDesiredCapacity value %d is above max value %d for the AutoScalingGroup.", n, g.Max)
	case n < g.Min:
		return validation("New SetDesiredCapacity value %d is below min value %d for the AutoScalingGroup.", n, g.Min)
	}
	g.Desired, g.notBefore = n, time.Time{}
	c.tick()
	return nil
}

// SetTemplate gives the group a new version of its launch template, for future launches.
func (c *Cloud) SetTemplate(name string, template InstanceSpec) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if g := c.groups[name]; g != nil {
		g.Template, g.version, g.abandoned, g.notBefore = template, g.version+1, 0, time.Time{}
	}
}

// Suspend suspends a group's processes: Launch, Terminate, HealthCheck, ReplaceUnhealthy or AZRebalance.
func (c *Cloud) Suspend(name string, processes ...string) { c.suspend(name, true, processes) }

// Resume undoes Suspend.
func (c *Cloud) Resume(name string, processes ...string) { c.suspend(name, false, processes) }

func (c *Cloud) suspend(name string, stop bool, processes []string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if g := c.groups[name]; g != nil {
		for _, p := range processes {
			g.suspended[p] = stop
		}
		c.tick()
	}
}

// Groups lists the groups by name.
func (c *Cloud) Groups() []Group {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.tick()
	var all []Group
	for _, name := range slices.Sorted(maps.Keys(c.groups)) {
		g := c.groups[name]
		s := Group{GroupSpec: g.GroupSpec, Activities: slices.Clone(g.activities), Refreshing: g.refresh != nil}
		for _, m := range g.all() {
			s.Members = append(s.Members, Member{m.ID, m.Zone, m.lifecycle, m.health, m.gone()})
		}
		all = append(all, s)
	}
	return all
}

// Group returns one group; its Name is empty when there is none.
func (c *Cloud) Group(name string) Group {
	for _, g := range c.Groups() {
		if g.Name == name {
			return g
		}
	}
	return Group{}
}

func (c *Cloud) member(instanceID string) (*group, *member) {
	for _, g := range c.groups {
		for _, m := range g.all() {
			if m.ID == instanceID {
				return g, m
			}
		}
	}
	return nil, nil
}

func validation(format string, args ...any) error {
	return errorf(400, "ValidationError", format, args...)
}

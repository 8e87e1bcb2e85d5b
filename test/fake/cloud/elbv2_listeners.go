package cloud

import (
	"cmp"
	"net/netip"
	"slices"
	"strconv"
)

type listenerV2 struct {
	ARN      string `xml:"ListenerArn"`
	Balancer string `xml:"LoadBalancerArn"`
	Protocol string
	Port     int
	Actions  []action `xml:"DefaultActions>member"`
}

type listenerRule struct {
	ARN        string `xml:"RuleArn"`
	Listener   string `xml:"ListenerArn"`
	Priority   int
	IsDefault  bool
	Conditions []condition `xml:"Conditions>member"`
	Actions    []action    `xml:"Actions>member"`
}

// action forwards to one target group, or gives a fixed response.
type action struct {
	Type    string
	Order   int `xml:",omitempty"`
	Forward *struct {
		Group  string `xml:"TargetGroups>member>TargetGroupArn"`
		Weight int    `xml:"TargetGroups>member>Weight"`
	} `xml:"ForwardConfig"`
	Fixed *struct{ ContentType, StatusCode string } `xml:"FixedResponseConfig"`
}

type condition struct {
	Field string
	Hosts *patterns `xml:"HostHeaderConfig"`
	Paths *patterns `xml:"PathPatternConfig"`
}

type patterns struct {
	Values []string `xml:"Values>member"`
}

func (p *patterns) allow(value string) bool {
	return p == nil || filter{values: p.Values}.matches(value)
}

type xmlListenersV2 struct {
	All []*listenerV2 `xml:"Listeners>member"`
}

type xmlRules struct {
	All []*listenerRule `xml:"Rules>member"`
}

func createListener(a *call) (any, error) {
	l := &listenerV2{}
	if err := cmp.Or(a.form.decode(l), a.elb.exist(a.form.get("LoadBalancerArn"))); err != nil {
		return nil, err
	}
	if slices.ContainsFunc(a.elb.listeners, func(other *listenerV2) bool { return other.Balancer == l.Balancer && other.Port == l.Port }) {
		return nil, errorf(400, "DuplicateListener", "A listener already exists on this port for this load balancer")
	}

	l.ARN = a.newARN("listener")
	a.elb.listeners = append(a.elb.listeners, l)
	a.emitBalance()
	return xmlListenersV2{[]*listenerV2{l}}, nil
}

func describeListeners(a *call) (any, error) {
	arns := append(a.form.list("ListenerArns.member"), a.form["LoadBalancerArn"]...)
	found := where(a.elb.listeners, func(l *listenerV2) bool { return slices.Contains(arns, l.ARN) || slices.Contains(arns, l.Balancer) })
	return xmlListenersV2{found}, a.elb.exist(arns...)
}

func deleteListener(a *call) (any, error) {
	arn := a.form.get("ListenerArn")
	err := a.elb.exist(arn)
	a.removeListeners(func(l *listenerV2) bool { return l.ARN == arn })
	return struct{}{}, err
}

// removeListeners removes their rules too.
func (c *Cloud) removeListeners(matches func(*listenerV2) bool) {
	for _, l := range where(c.elb.listeners, matches) {
		delete(c.elb.tags, l.ARN)
		c.elb.rules = slices.DeleteFunc(c.elb.rules, func(r *listenerRule) bool { return r.Listener == l.ARN })
	}
	c.elb.listeners = slices.DeleteFunc(c.elb.listeners, matches)
	c.emitBalance()
}

func createRule(a *call) (any, error) {
	r := &listenerRule{}
	if err := cmp.Or(a.form.decode(r), a.elb.exist(a.form.get("ListenerArn"))); err != nil {
		return nil, err
	}
	if slices.ContainsFunc(a.elb.rulesOf(r.Listener), func(other *listenerRule) bool { return other.Priority == r.Priority }) {
		return nil, errorf(400, "PriorityInUse", "Priority '%d' is currently in use", r.Priority)
	}

	r.ARN = a.newARN("listener-rule")
	a.elb.rules = append(a.elb.rules, r)
	return xmlRules{[]*listenerRule{r}}, nil
}

// rulesOf returns a listener's rules by priority.
func (e *elbv2) rulesOf(listener string) []*listenerRule {
	rules := where(e.rules, func(r *listenerRule) bool { return r.Listener == listener })
	slices.SortFunc(rules, func(a, b *listenerRule) int { return a.Priority - b.Priority })
	return rules
}

func describeRules(a *call) (any, error) {
	arn := a.form.get("ListenerArn")
	return xmlRules{a.elb.rulesOf(arn)}, a.elb.exist(arn)
}

func deleteRule(a *call) (any, error) {
	arn := a.form.get("RuleArn")
	err := a.elb.exist(arn)
	delete(a.elb.tags, arn)
	a.elb.rules = slices.DeleteFunc(a.elb.rules, func(r *listenerRule) bool { return r.ARN == arn })
	return struct{}{}, err
}

// Route returns where an Application or Network Load Balancer sends a request. Without targets, it answers with the status itself.
func (c *Cloud) Route(at netip.AddrPort, host, path string) (targets []netip.AddrPort, status int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, l := range c.elb.listeners {
		if c.elb.balancerOf(l).address != at.Addr() || l.Port != int(at.Port()) {
			continue
		}

		chosen := c.elb.actionFor(l, host, path)
		if chosen.Fixed != nil {
			status, _ = strconv.Atoi(chosen.Fixed.StatusCode) // the API takes only numbers
			return nil, status
		}
		for _, g := range where(c.elb.groups, chosen.forwardsTo) {
			targets = c.serving(g)
		}
	}
	return targets, 503
}

func (e *elbv2) balancerOf(l *listenerV2) *balancerV2 {
	return where(e.balancers, func(b *balancerV2) bool { return b.ARN == l.Balancer })[0]
}

func (e *elbv2) actionFor(l *listenerV2, host, path string) action {
	for _, r := range e.rulesOf(l.ARN) {
		if !slices.ContainsFunc(r.Conditions, func(c condition) bool { return !c.Hosts.allow(host) || !c.Paths.allow(path) }) {
			return r.Actions[0]
		}
	}
	return l.Actions[0]
}

func (a action) forwardsTo(g *targetGroup) bool { return a.Forward != nil && a.Forward.Group == g.ARN }

// userOf returns the load balancer that forwards to a group, or nil.
func (e *elbv2) userOf(g *targetGroup) *balancerV2 {
	for _, l := range e.listeners {
		actions := slices.Clone(l.Actions)
		for _, r := range e.rulesOf(l.ARN) {
			actions = append(actions, r.Actions...)
		}
		if slices.ContainsFunc(actions, func(a action) bool { return a.forwardsTo(g) }) {
			return e.balancerOf(l)
		}
	}
	return nil
}

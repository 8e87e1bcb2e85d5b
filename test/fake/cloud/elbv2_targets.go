package cloud

import (
	"cmp"
	"net/netip"
	"slices"
	"strconv"
	"time"
)

const (
	// deregistrationLag is how long a target still gets new requests after DeregisterTargets. AWS states no time; this is an estimate.
	deregistrationLag = 10 * time.Second
	// drainingTime is the default of deregistration_delay.timeout_seconds.
	drainingTime = 300 * time.Second
)

type targetGroup struct {
	ARN         string `xml:"TargetGroupArn"`
	Name        string `xml:"TargetGroupName"`
	VpcID       string `xml:"VpcId"`
	AddressType string `xml:"IpAddressType"`
	TargetType  string
	Protocol    string
	Version     string `xml:"ProtocolVersion,omitempty"`
	Port        int

	HealthCheckProtocol        string
	HealthCheckPort            string
	HealthCheckPath            string `xml:",omitempty"`
	HealthCheckIntervalSeconds int
	HealthCheckTimeoutSeconds  int
	HealthyThresholdCount      int
	UnhealthyThresholdCount    int
	Matcher                    *struct {
		Codes string `xml:"HttpCode"`
	}

	targets []*target
}

// targetID names an instance, or an address.
type targetID struct {
	ID   string `xml:"Id"`
	Port int
}

type target struct {
	targetID
	address      netip.Addr
	state        string // initial, healthy or unhealthy
	against      int    // checks in a row that contradict state
	checked      time.Time
	deregistered time.Time
}

type xmlTargetGroups struct {
	All []*targetGroup `xml:"TargetGroups>member"`
}

func createTargetGroup(a *call) (any, error) {
	g := &targetGroup{Name: a.form.get("Name"), AddressType: "ipv4", TargetType: "instance", HealthCheckIntervalSeconds: 30,
		HealthCheckTimeoutSeconds: 5, HealthyThresholdCount: 5, UnhealthyThresholdCount: 2}
	if err := a.form.decode(g); err != nil {
		return nil, err
	}
	if g.VpcID != vpcID {
		return nil, errorf(400, "ValidationError", "The VPC ID '%s' is not found", g.VpcID)
	}

	g.ARN = a.newARN("targetgroup/" + g.Name)
	a.elb.groups = append(a.elb.groups, g)
	return xmlTargetGroups{[]*targetGroup{g}}, nil
}

func describeTargetGroups(a *call) (any, error) {
	arns := a.form.list("TargetGroupArns.member")
	found := where(a.elb.groups, func(g *targetGroup) bool { return len(arns) == 0 || slices.Contains(arns, g.ARN) })
	return xmlTargetGroups{found}, a.elb.exist(arns...)
}

// targetGroup returns the request's group, without the targets that have drained or ended.
func (a *call) targetGroup() (*targetGroup, error) {
	arn := a.form.get("TargetGroupArn")
	for _, g := range where(a.elb.groups, func(g *targetGroup) bool { return g.ARN == arn }) {
		g.targets = slices.DeleteFunc(g.targets, func(t *target) bool {
			i := a.instances[t.ID]
			return a.leftBefore(t, drainingTime) || i != nil && i.state == "terminated"
		})
		return g, nil
	}
	return nil, errorf(400, "TargetGroupNotFound", "Target groups '%s' not found", arn)
}

// leftBefore reports whether a target was deregistered more than some time ago.
func (c *Cloud) leftBefore(t *target, ago time.Duration) bool {
	return !t.deregistered.IsZero() && c.now().Sub(t.deregistered) > ago
}

func deleteTargetGroup(a *call) (any, error) {
	g, err := a.targetGroup()
	if err != nil {
		return nil, err
	}
	if a.elb.userOf(g) != nil {
		return nil, errorf(400, "ResourceInUse", "Target group '%s' is currently in use by a listener or a rule", g.ARN)
	}

	delete(a.elb.tags, g.ARN)
	a.elb.groups = slices.DeleteFunc(a.elb.groups, func(other *targetGroup) bool { return other == g })
	return struct{}{}, nil
}

func (a *call) namedTargets() (*targetGroup, []targetID, error) {
	var request struct {
		Targets []targetID `xml:"Targets>member"`
	}
	g, err := a.targetGroup()
	err = cmp.Or(err, a.form.decode(&request))
	return g, request.Targets, err
}

func registerTargets(a *call) (any, error) {
	g, ids, err := a.namedTargets()
	if err != nil {
		return nil, err
	}

	for _, id := range ids {
		address, _ := netip.ParseAddr(id.ID) // or it is an instance
		if i := a.instances[id.ID]; i != nil && i.alive() {
			address = i.PrivateIP
		}
		if !address.IsValid() {
			return nil, errorf(400, "InvalidTarget", "The following targets are not in a running state and cannot be registered: '%s'", id.ID)
		}

		g.targets = slices.DeleteFunc(g.targets, func(t *target) bool { return t.targetID == id && !t.deregistered.IsZero() })
		if !slices.ContainsFunc(g.targets, func(t *target) bool { return t.targetID == id }) {
			g.targets = append(g.targets, &target{targetID: id, address: address, state: "initial", checked: a.now()})
		}
	}
	return struct{}{}, nil
}

func deregisterTargets(a *call) (any, error) {
	g, ids, err := a.namedTargets()
	if err != nil {
		return nil, err
	}
	for _, t := range g.targets {
		if slices.Contains(ids, t.targetID) && t.deregistered.IsZero() {
			t.deregistered = a.now()
		}
	}
	return struct{}{}, nil
}

func describeTargetHealth(a *call) (any, error) {
	g, ids, err := a.namedTargets()
	if err != nil {
		return nil, err
	}

	type description struct {
		Target targetID
		State  string `xml:"TargetHealth>State"`
	}
	var out struct {
		All []description `xml:"TargetHealthDescriptions>member"`
	}
	for _, t := range where(g.targets, func(t *target) bool { return len(ids) == 0 || slices.Contains(ids, t.targetID) }) {
		state := t.state
		if !t.deregistered.IsZero() {
			state = "draining"
		}
		out.All = append(out.All, description{t.targetID, state})
	}
	return out, nil
}

// serving returns the healthy targets that get new requests. If none is healthy, the unhealthy ones do: it fails open.
func (c *Cloud) serving(g *targetGroup) (all []netip.AddrPort) {
	for _, state := range []string{"healthy", "unhealthy"} {
		for _, t := range g.targets {
			if t.state == state && !c.leftBefore(t, deregistrationLag) && c.reaches(g, t.Port) {
				all = append(all, netip.AddrPortFrom(t.address, uint16(t.Port)))
			}
		}
		if len(all) > 0 {
			break
		}
	}
	return all
}

// reaches reports whether the security groups let a group's load balancer reach a port of its targets.
func (c *Cloud) reaches(g *targetGroup, port int) bool {
	b := c.elb.userOf(g)
	return b != nil && c.admits(b.SecurityGroups, port)
}

// TargetCheck is a health check that is due. A lab makes it, and calls Report.
type TargetCheck struct {
	Address netip.Addr
	Target  string // as in HealthCheck
	Report  func(passed bool)
}

// DueChecks returns each check once in its group's interval.
func (c *Cloud) DueChecks() (all []TargetCheck) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, g := range c.elb.groups {
		for _, t := range g.targets {
			if c.now().Sub(t.checked) < time.Duration(g.HealthCheckIntervalSeconds)*time.Second {
				continue
			}

			t.checked = c.now()
			port, err := strconv.Atoi(g.HealthCheckPort)
			if err != nil { // traffic-port
				port = t.Port
			}
			all = append(all, TargetCheck{t.address, g.HealthCheckProtocol + ":" + strconv.Itoa(port) + g.HealthCheckPath, func(passed bool) {
				c.mu.Lock()
				defer c.mu.Unlock()
				t.count(g, passed && c.reaches(g, port))
			}})
		}
	}
	return all
}

// count applies the result of a check. A new target is healthy after one that passes.
func (t *target) count(g *targetGroup, passed bool) {
	state, needed := "unhealthy", g.UnhealthyThresholdCount
	if passed {
		state, needed = "healthy", g.HealthyThresholdCount
	}

	t.against++
	if state == t.state || t.against >= needed || passed && t.state == "initial" {
		t.state, t.against = state, 0
	}
}

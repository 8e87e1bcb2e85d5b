package cloud

import (
	"slices"
	"time"
)

// Impairment is what is wrong with an instance, as EC2 sees it. The zero value is a healthy instance.
type Impairment struct {
	// IgnoresShutdown makes a stop or a termination take Delays.HungShutdown.
	IgnoresShutdown bool
	// InstanceCheck fails the instance status check, on which every group acts.
	InstanceCheck bool
	// EBSCheck fails the attached EBS status check. A group acts on it only if its health checks include EBS.
	EBSCheck bool
	// BadHost keeps the instance shutting-down or stopping for ever, even with SkipOsShutdown and Force.
	BadHost bool
}

// Impair replaces an instance's impairment. It changes only what EC2 says and does: the caller freezes the machine.
// Unknown instances are ignored.
func (c *Cloud) Impair(id string, how Impairment) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.tick()
	i := c.instances[id]
	if i == nil {
		return
	}

	if how != (Impairment{}) && how != i.impairment {
		i.times.Impaired = c.now()
	}
	i.impairment = how
	c.tick()
}

// Impairment returns what is wrong with the instance.
func (i *Instance) Impairment() Impairment {
	i.cloud.mu.Lock()
	defer i.cloud.mu.Unlock()
	return i.impairment
}

type xmlStatusDetail struct {
	Name   string `xml:"name"`
	Status string `xml:"status"`
	Since  string `xml:"impairedSince,omitempty"`
}

type xmlStatusCheck struct {
	Status  string            `xml:"status"`
	Details []xmlStatusDetail `xml:"details>item"`
}

type xmlInstanceStatus struct {
	ID       string         `xml:"instanceId"`
	Zone     string         `xml:"availabilityZone"`
	State    xmlState       `xml:"instanceState"`
	System   xmlStatusCheck `xml:"systemStatus"`
	Instance xmlStatusCheck `xml:"instanceStatus"`
	EBS      xmlStatusCheck `xml:"attachedEbsStatus"`
}

// statusCheck returns the result of one check, whose subject may be broken.
func (c *Cloud) statusCheck(i *Instance, broken bool) xmlStatusCheck {
	delay := c.opts.Delays.StatusCheck
	fails := i.times.Impaired.Add(delay)
	switch {
	case !i.alive():
		return xmlStatusCheck{Status: "not-applicable"}
	case broken && !c.now().Before(fails):
		return xmlStatusCheck{"impaired", []xmlStatusDetail{{"reachability", "failed", timestamp(fails.Truncate(time.Second))}}}
	case c.now().Sub(i.times.Running) < delay:
		return xmlStatusCheck{"initializing", []xmlStatusDetail{{Name: "reachability", Status: "initializing"}}}
	default:
		return xmlStatusCheck{"ok", []xmlStatusDetail{{Name: "reachability", Status: "passed"}}}
	}
}

// describeInstanceStatus lists only running instances, unless IncludeAllInstances is set.
func describeInstanceStatus(a *call) (any, error) {
	ids, err := a.wanted()
	switch {
	case err != nil:
		return nil, err
	case len(ids) > 100:
		return nil, errorf(400, "InvalidRequest", "%d exceeds the maximum number of instance IDs that can be specified (100)", len(ids))
	case len(ids) > 0 && a.form.has("MaxResults"):
		return nil, errorf(400, "InvalidParameterCombination", "The parameter instanceIdsSet cannot be used with the parameter maxResults")
	}

	var all []xmlInstanceStatus
	for _, id := range a.order {
		i := a.instances[id]
		listed := a.known(i) && (i.alive() || a.form.get("IncludeAllInstances") == "true")
		if !listed || len(ids) > 0 && !slices.Contains(ids, id) {
			continue
		}
		x := xmlInstanceStatus{
			ID: id, Zone: i.Zone, State: stateOf(i.state), System: a.statusCheck(i, false),
			Instance: a.statusCheck(i, i.impairment.InstanceCheck), EBS: a.statusCheck(i, i.impairment.EBSCheck),
		}
		accepted, err := a.accept(nil, x.values)
		if err != nil {
			return nil, err
		}
		if accepted {
			all = append(all, x)
		}
	}

	items, next, err := ec2Page(a, all)
	return struct {
		Statuses  []xmlInstanceStatus `xml:"instanceStatusSet>item"`
		NextToken string              `xml:"nextToken,omitempty"`
	}{items, next}, err
}

// values returns what a filter compares with, and false for an unknown filter.
func (x xmlInstanceStatus) values(filter string) ([]string, bool) {
	if filter == "event.code" { // no maintenance is ever scheduled
		return nil, true
	}
	value, known := map[string]string{
		"availability-zone": x.Zone, "instance-state-name": x.State.Name, "system-status.status": x.System.Status,
		"instance-status.status": x.Instance.Status, "attached-ebs-status.status": x.EBS.Status,
	}[filter]
	return []string{value}, known
}

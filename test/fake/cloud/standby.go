package cloud

// A member in Standby has no health checks and is no part of the desired capacity. No lifecycle hook opens on its way in or out
// (Auto Scaling User Guide, "Temporarily remove instances from your Auto Scaling group" and "Lifecycle hook availability").

func enterStandby(a *call) (any, error) {
	g, members, err := a.membersIn(inService)
	if err != nil {
		return nil, err
	}

	if a.form.get("ShouldDecrementDesiredCapacity") == "true" {
		if g.Desired-len(members) < g.Min {
			return nil, validation("The desired capacity of %s would fall below its minimum size of %d.", g.Name, g.Min)
		}
		g.Desired -= len(members)
	}
	for _, m := range members {
		m.lifecycle = standby
	}
	a.tick()
	return struct{}{}, nil
}

func exitStandby(a *call) (any, error) {
	g, members, err := a.membersIn(standby)
	if err != nil {
		return nil, err
	}
	if g.Max > 0 && g.Desired+len(members) > g.Max {
		return nil, validation("The desired capacity of %s would exceed its maximum size of %d.", g.Name, g.Max)
	}

	g.Desired += len(members)
	for _, m := range members {
		m.lifecycle, m.served = inService, a.now()
	}
	a.tick()
	return struct{}{}, nil
}

// membersIn returns the group and the members that a request names, if all are in a lifecycle state.
func (a *call) membersIn(state string) (*group, []*member, error) {
	g := a.groups[a.form.get("AutoScalingGroupName")]
	if g == nil {
		return nil, nil, validation("AutoScalingGroup name not found - %s", a.form.get("AutoScalingGroupName"))
	}

	var members []*member
	for _, id := range a.form.list("InstanceIds.member") {
		of, m := a.member(id)
		if of != g || m.lifecycle != state {
			return nil, nil, validation("The instance %s is not in %s.", id, state)
		}
		members = append(members, m)
	}
	return g, members, nil
}

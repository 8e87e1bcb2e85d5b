package cloud

import (
	"fmt"
	"slices"
	"strconv"
)

func configureHealthCheck(a *call) (any, error) {
	b, err := a.namedBalancer()
	if err != nil {
		return nil, err
	}
	check := HealthCheck{Target: a.form.get("HealthCheck.Target")}
	for name, number := range map[string]*int{
		"Interval": &check.Interval, "Timeout": &check.Timeout, "UnhealthyThreshold": &check.UnhealthyThreshold, "HealthyThreshold": &check.HealthyThreshold,
	} {
		if *number, err = strconv.Atoi(a.form.get("HealthCheck." + name)); err != nil {
			return nil, errorf(400, "ValidationError", "HealthCheck %s must be a number", name)
		}
	}
	b.HealthCheck = check
	a.emitBalance()
	return struct{ HealthCheck HealthCheck }{check}, nil
}

// registered is the reply to a register or deregister request. It lists the balancer's current instances.
type registered struct {
	Instances []xmlBalancedInstance `xml:"Instances>member"`
}

// instanceIDs returns the ids in a register or deregister request.
func (p params) instanceIDs() (ids []string) {
	for n := 1; p.has(fmt.Sprintf("Instances.member.%d.InstanceId", n)); n++ {
		ids = append(ids, p.get(fmt.Sprintf("Instances.member.%d.InstanceId", n)))
	}
	return ids
}

func registerInstances(a *call) (any, error) {
	b, err := a.namedBalancer()
	if err != nil {
		return nil, err
	}
	ids := a.form.instanceIDs()
	for _, id := range ids {
		if i := a.instances[id]; i == nil || i.gone() {
			return nil, errorf(400, "InvalidInstance", "Could not find EC2 instance %s.", id)
		}
	}
	b.Instances = append(b.Instances, ids...)
	slices.Sort(b.Instances)
	b.Instances = slices.Compact(b.Instances)
	a.emitBalance()
	return registered{balancedInstances(b.Instances)}, nil
}

func deregisterInstances(a *call) (any, error) {
	b, err := a.namedBalancer()
	if err != nil {
		return nil, err
	}
	ids := a.form.instanceIDs()
	b.Instances = slices.DeleteFunc(b.Instances, func(id string) bool { return slices.Contains(ids, id) })
	a.emitBalance()
	return registered{balancedInstances(b.Instances)}, nil
}

// attributes holds a load balancer's modifiable attributes. They have no effect here.
type attributes struct {
	CrossZone    string `xml:"CrossZoneLoadBalancing>Enabled"`
	AccessLog    string `xml:"AccessLog>Enabled"`
	Draining     string `xml:"ConnectionDraining>Enabled"`
	DrainTimeout string `xml:"ConnectionDraining>Timeout"`
	IdleTimeout  string `xml:"ConnectionSettings>IdleTimeout"`
}

func describeLoadBalancerAttributes(a *call) (any, error) {
	b, err := a.namedBalancer()
	if err != nil {
		return nil, err
	}
	return struct {
		Attributes attributes `xml:"LoadBalancerAttributes"`
	}{b.attributes}, nil
}

func modifyLoadBalancerAttributes(a *call) (any, error) {
	b, err := a.namedBalancer()
	if err != nil {
		return nil, err
	}
	for name, value := range map[string]*string{
		"CrossZoneLoadBalancing.Enabled": &b.attributes.CrossZone, "AccessLog.Enabled": &b.attributes.AccessLog,
		"ConnectionDraining.Enabled": &b.attributes.Draining, "ConnectionDraining.Timeout": &b.attributes.DrainTimeout,
		"ConnectionSettings.IdleTimeout": &b.attributes.IdleTimeout,
	} {
		if name = "LoadBalancerAttributes." + name; a.form.has(name) {
			*value = a.form.get(name)
		}
	}
	return struct {
		Name       string     `xml:"LoadBalancerName"`
		Attributes attributes `xml:"LoadBalancerAttributes"`
	}{b.Name, b.attributes}, nil
}

package convert

import (
	"reflect"
	"slices"
)

// kopsGroups makes a pool of each group of nodes, and one group of all masters. The defaults are those of pkg/model/awsmodel.
func (c *converter) kopsGroups(groups []*field, subnets map[string]*field) {
	var controlPlane []*field
	for _, d := range groups {
		spec := d.get("spec")
		switch role := spec.get("role").String(); {
		case spec.get("manager").String() == "Karpenter":
			c.person(spec, "Karpenter launches these nodes, so they get no pool: see docs/guides/ready.md")
		case role == "Master", role == "ControlPlane":
			controlPlane = append(controlPlane, spec)
		case role == "Node":
			c.kopsPool(d, subnets)
		case role == "Bastion":
			c.person(spec, "it stays, but new nodes take no SSH key: "+noSSH)
		default:
			c.person(spec, "there is no such role here: API servers run on the masters")
		}
	}

	if len(controlPlane) == 0 {
		c.masterCount(3)
		c.todo("Terraform", "the input has no group of masters: convert the state store, or set masters and pools")
		return
	}
	c.kopsMasters(controlPlane, subnets)
}

// kopsMasters takes the number and the subnets from all groups, and the rest from the first.
func (c *converter) kopsMasters(specs []*field, subnets map[string]*field) {
	g, first, count := &c.terraform.Masters, specs[0], 0
	for _, spec := range specs {
		if n := c.countVariable(spec.orDefault("minSize", number, "1"), "masters.count"); n != nil {
			count += *n
		}
		c.variable(spec.get("role"), "masters")
		c.skipUsual(spec, usual{"maxSize": spec.get("minSize").String()}, "the number of masters is fixed: set masters.count")
		c.skip(spec.get("nodeLabels").child("kops.k8s.io/instancegroup"), "masters are one group")
		c.personAll(spec, "set it in roles.master.node, if you need it", "nodeLabels", "taints")
		c.kopsSubnets(spec, subnets, g, "masters")
		spec.orDefault("rootVolumeSize", number, "64")
	}
	c.masterCount(count)

	for _, spec := range specs[1:] {
		for _, f := range first.entries() {
			if spec.child(f.key) == nil && !f.claimed {
				c.todo("masters", "all of them get "+f.path+", which "+spec.path+" lacks")
			}
		}
		for _, f := range spec.entries() {
			if same := first.child(f.key); same != nil && reflect.DeepEqual(same.value(), f.value()) {
				c.skip(f, "the first group of masters has the same")
			}
			c.person(f, "all masters get the settings of the first group, which differs in this")
		}
	}

	c.textVariable(first.get("machineType"), "masters.instance_type", &g.Type)
	c.person(first.get("externalLoadBalancers"), "add the target groups to target_group_arns of masters at the step `retire`")
	c.personAll(first, "masters have one type, and are no spot instances", "mixedInstancesPolicy", "maxPrice")
	c.kopsInstances(first, g, "masters", masters)
}

func (c *converter) kopsPool(d *field, subnets map[string]*field) {
	spec := d.get("spec")
	g, pool := c.terraform.pool(d.get("metadata.name").String())
	name := "pools." + pool
	c.variable(d.get("metadata.name"), name)
	c.variable(spec.get("role"), name)
	g.Min = c.countVariable(spec.orDefault("minSize", number, "2"), name+".min_size")
	g.Max = c.countVariable(spec.orDefault("maxSize", number, "2"), name+".max_size")
	g.Autoscaled = c.switchVariable(spec.get("autoscale"), name+".autoscaled")
	c.person(spec.get("autoscalePriority"), "name the new group in the ConfigMap of the autoscaler's priority expander")
	c.kopsMarket(spec, g, name)

	g.Labels = map[string]string{"node-role.kubernetes.io/node": "", "kops.k8s.io/instancegroup": d.get("metadata.name").String()} // pods select these
	c.labels(spec.get("nodeLabels"), g, name)
	c.taints(spec.get("taints"), g, name)
	for _, balancer := range spec.get("externalLoadBalancers").items() {
		c.listVariable(balancer.get("targetGroupArn"), name+".target_group_arns", &g.TargetGroups)
		c.person(balancer, "the module attaches only target groups: attach a classic load balancer to the new group yourself")
	}

	c.kopsSubnets(spec, subnets, g, name)
	c.person(spec.get("warmPool"), "set "+name+".warm_pool_size")
	spec.orDefault("rootVolumeSize", number, "128")
	c.kopsProfile(spec.get("iam.profile"), g, name)
	c.kopsPace(spec.get("rollingUpdate"), g, name)
	c.kopsInstances(spec, g, name, at("pools").key(pool))
}

// kopsMarket converts a pool's instance types, and its share of spot instances. With a mixed policy, maxPrice alone buys none.
func (c *converter) kopsMarket(spec *field, g *group, name string) {
	mixed := spec.get("mixedInstancesPolicy")
	c.listVariable(mixed.get("instances"), name+".instance_types", &g.Types)
	if machine := spec.get("machineType"); len(g.Types) > 0 {
		c.skip(machine, overridden)
	} else if c.usable(machine) {
		g.Types = machine.commaList()
		c.variable(machine, name+".instance_types")
	}

	c.textVariable(spec.get("maxPrice"), name+".spot_max_price", &g.SpotPrice)
	g.Spot = g.SpotPrice != ""
	if mixed == nil || mixed.kind == null {
		return
	}

	g.OnDemandBase = c.countVariable(mixed.get("onDemandBase"), name+".on_demand_base")
	g.OnDemandPercent = c.countVariable(mixed.orDefault("onDemandAboveBase", number, "100"), name+".on_demand_percent")
	g.Spot = g.OnDemandPercent != nil && *g.OnDemandPercent < 100
	if g.Spot {
		mixed.orDefault("spotAllocationStrategy", text, "lowest-price")
	}
	c.textVariable(mixed.get("spotAllocationStrategy"), name+".spot_strategy", &g.SpotStrategy)
	c.skipUsual(mixed, usual{"onDemandAllocationStrategy": "prioritized", "spotInstancePools": "2"}, noVariable)
	c.personRest(mixed, "list the types in "+name+".instance_types")
}

// kopsSubnets converts a group's subnets. kOps asks for a public address in the launch template, and its subnets give none by themselves.
func (c *converter) kopsSubnets(spec *field, subnets map[string]*field, g *group, name string) {
	f := spec.get("subnets")
	c.person(spec.get("zones"), "choose the zones with "+name+".subnet_ids")
	switch subnets[append(f.texts(), "")[0]].get("type").String() {
	case "Public", "Utility":
		spec.orDefault("associatePublicIp", boolean, "true")
	case "Private", "DualStack":
		c.skip(spec.get("associatePublicIp"), overridden)
		g.PublicIP = new(false)
	}

	if slices.ContainsFunc(f.texts(), func(subnet string) bool { return subnets[subnet].get("id").String() == "" }) {
		c.person(f, "the input does not have the subnets' IDs: set "+name+".subnet_ids, unless the group may use all subnets")
		return
	}
	for _, subnet := range f.texts() {
		if id := subnets[subnet].get("id").String(); !slices.Contains(g.Subnets, id) {
			g.Subnets = append(g.Subnets, id)
		}
	}
	c.variable(f, name+".subnet_ids")
}

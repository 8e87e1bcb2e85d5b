package convert

import "slices"

// kopsGroups makes a pool of each group of nodes, and one group of all masters.
func (c *converter) kopsGroups(groups []*field, subnets map[string]string) {
	count := 0
	for _, d := range groups {
		spec, role := d.get("spec"), d.get("spec.role")
		switch role.String() {
		case "Master", "ControlPlane":
			n, known := spec.get("minSize").count()
			if !known {
				n = 1
			}
			count += n
			c.variable(role, "masters")
			c.kopsMasters(spec)
		case "Node":
			c.kopsPool(d, subnets)
		case "Bastion":
			c.skip(spec, noSSH)
		default:
			c.person(spec, "there is no such role here: API servers run on the masters")
		}
	}

	c.masterCount(count)
	if len(groups) == 0 {
		c.masterCount(3)
		c.todo("Terraform", "the input has no instance groups: convert the state store, or set masters and pools")
	}
}

func (c *converter) kopsMasters(spec *field) {
	g := &c.terraform.Masters
	if machine := spec.get("machineType"); g.Type != "" && g.Type != machine.String() {
		c.person(machine, "all masters have one type, and the first group's is in masters.instance_type")
	}
	c.textVariable(spec.get("machineType"), "masters.instance_type", &g.Type)
	c.variable(spec.get("minSize"), "masters.count")
	c.skipAll(spec, "one group spans all subnets", "maxSize", "subnets", "zones")
	c.skip(spec.get("nodeLabels").child("kops.k8s.io/instancegroup"), "masters are one group")
	c.personAll(spec, "set it in roles.master.node, if you need it", "nodeLabels", "taints")
	c.person(spec.get("externalLoadBalancers"), "add the target groups to target_group_arns of masters at the step `retire`")
	c.person(spec.get("mixedInstancesPolicy"), "masters have one type, and are no spot instances")
	c.kopsInstances(spec, g, "masters", masters)
}

func (c *converter) kopsPool(d *field, subnets map[string]string) {
	spec := d.get("spec")
	g, pool := c.terraform.pool(d.get("metadata.name").String())
	name := "pools." + pool
	c.variable(d.get("metadata.name"), name)
	c.variable(spec.get("role"), name)
	g.Min, g.Max = c.countVariable(spec.get("minSize"), name+".min_size"), c.countVariable(spec.get("maxSize"), name+".max_size")

	mixed := spec.get("mixedInstancesPolicy")
	c.listVariable(mixed.get("instances"), name+".instance_types", &g.Types)
	if machine := spec.get("machineType"); len(g.Types) > 0 {
		c.skip(machine, "mixedInstancesPolicy overrides it")
	} else if c.usable(machine) {
		g.Types = machine.commaList()
		c.variable(machine, name+".instance_types")
	}
	if share := mixed.get("onDemandAboveBase"); share.String() == "0" || share.String() == "100" {
		g.Spot = share.String() == "0"
		c.variable(share, name+".spot")
	}
	if price := spec.get("maxPrice"); price != nil {
		g.Spot = true
		c.variable(price, name+".spot, up to the on-demand price")
	}
	c.skipAll(mixed, "the module chooses by price and capacity", "spotAllocationStrategy", "spotInstancePools", "onDemandAllocationStrategy")
	c.personRest(mixed, "a pool has either spot or on-demand instances, of listed types: make two pools for a mixture")

	g.Labels = map[string]string{"node-role.kubernetes.io/node": "", "kops.k8s.io/instancegroup": d.get("metadata.name").String()} // pods select these
	c.labels(spec.get("nodeLabels"), g, name)
	c.taints(spec.get("taints"), g, name)
	for _, balancer := range spec.get("externalLoadBalancers").items() {
		c.listVariable(balancer.get("targetGroupArn"), name+".target_group_arns", &g.TargetGroups)
		c.person(balancer, "the module attaches only target groups: attach a classic load balancer to the new group yourself")
	}

	c.kopsSubnets(spec.get("subnets"), subnets, g, name)
	c.skip(spec.get("zones"), "the subnets decide")
	c.person(spec.get("warmPool"), "set "+name+".warm_pool_size")
	c.kopsInstances(spec, g, name, at("pools").key(pool))
}

func (c *converter) kopsSubnets(f *field, ids map[string]string, g *group, name string) {
	if slices.ContainsFunc(f.texts(), func(subnet string) bool { return ids[subnet] == "" }) {
		c.person(f, "the input does not have the subnets' IDs: set "+name+".subnet_ids, unless the pool may use all subnets")
		return
	}
	for _, subnet := range f.texts() {
		g.Subnets = append(g.Subnets, ids[subnet])
	}
	c.variable(f, name+".subnet_ids")
}

// kopsInstances converts what masters and pools have in common.
func (c *converter) kopsInstances(spec *field, g *group, name string, section place) {
	c.volume(spec.get("rootVolumeSize"), g, name)
	c.listVariable(spec.get("additionalSecurityGroups"), name+".security_group_ids", &g.SecurityGroups)
	c.listVariable(spec.get("securityGroupOverride"), name+".security_group_ids", &g.SecurityGroups)
	c.kopsNodeSettings(spec, section)
	c.kopsKubelet(section, spec.get("kubelet"))

	c.skip(spec.get("image"), "all nodes have the AMI with the agent")
	c.skipAll(spec, "the module's root volume is gp3, encrypted, and deleted with its instance",
		"rootVolumeType", "rootVolumeEncryption", "rootVolumeOptimization", "rootVolumeDeleteOnTermination")
	c.skipAll(spec, "it concerns only kOps", "manager", "rollingUpdate", "updatePolicy", "compressUserData", "autoscale", "autoscalePriority")
	c.skip(spec.get("associatePublicIp"), "the subnet decides")
	c.skip(spec.get("instanceMetadata.httpTokens"), "the module requires tokens")
	if hops := spec.get("instanceMetadata.httpPutResponseHopLimit"); hops.String() == "1" {
		c.skip(hops, "the module's limit is 1")
	}
	c.person(spec.get("instanceMetadata"), "pods on new nodes do not reach the metadata service: give them roles with access.pods or IRSA")
	c.person(spec.get("additionalUserData"), "put the scripts into `files` and `units`, or into the AMI")
	c.person(spec.get("cloudLabels"), "the module has one set of tags for all groups: add those that you need to tags")
	c.personAll(spec, "the module attaches no further volumes: see docs/volumes.md", "volumes", "volumeMounts")
	c.personAll(spec, "the module has no variable for it: change its launch template or its group, if you need this",
		"capacityRebalance", "cpuCredits", "detailedInstanceMonitoring", "iam", "instanceInterruptionBehavior", "instanceProtection",
		"maxInstanceLifetime", "rootVolumeEncryptionKey", "rootVolumeIops", "rootVolumeThroughput", "spotDurationInMinutes", "suspendProcesses", "tenancy")
}

package convert

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"

	"rekindle/agent/config"
)

// kubeAWS converts a cluster.yaml of kube-aws, with the flat keys of its early releases or the sections of its last. That ran Kubernetes
// 1.16 at most, so the result is for a new cluster.
func (c *converter) kubeAWS(documents []*field) error {
	d := documents[0]
	isKubeAWS := slices.ContainsFunc([]string{"clusterName", "externalDNSName", "apiEndpoints", "keyName"}, func(key string) bool { return d.get(key) != nil })
	if len(documents) > 1 || d.get("kind") != nil || !isKubeAWS {
		return errors.New("it is not a cluster.yaml of kube-aws, which has clusterName, and externalDNSName or apiEndpoints")
	}

	c.name(d.get("clusterName"))
	c.imply(at("kubernetes.version"), config.ExampleVersion)
	c.imply(at("join.iamRoles"), []string{c.terraform.Name + "-minion"})
	c.skip(d.get("kubernetesVersion"), "the new cluster has a current version")
	c.todo("data", fmt.Sprintf("kube-aws ended with Kubernetes 1.16, and masters run 1.%d or later, so its etcd cannot move in. Create a new "+
		"cluster, and deploy your workloads to it with current API versions", config.OldestMinor))

	c.imply(at("kubernetes.serviceCIDRs"), []string{"10.3.0.0/24"})
	c.imply(at("kubernetes.podCIDRs"), []string{"10.2.0.0/16"})
	c.setList(d.get("serviceCIDR"), at("kubernetes.serviceCIDRs"))
	c.setList(d.get("podCIDR"), at("kubernetes.podCIDRs"))
	c.setList(d.get("dnsServiceIP"), at("kubernetes.clusterDNS"))
	c.setText(d.get("region"), at("aws.region"))

	c.addTexts(d.get("externalDNSName"), at("pki.names"))
	for _, endpoint := range d.get("apiEndpoints").items() {
		c.addTexts(endpoint.get("dnsName"), at("pki.names"))
		c.apiClients(endpoint.get("loadBalancer.apiAccessAllowedSourceCIDRs"))
		c.personRest(endpoint.get("loadBalancer"), "set api_load_balancer, and point the name at it")
		c.skipRest(endpoint, "the cluster has one API")
	}

	c.kubeAWSMasters(d)
	c.kubeAWSPools(d)
	c.kubeAWSRest(d)
	c.infrastructure(false)
	return nil
}

func (c *converter) kubeAWSMasters(d *field) {
	controller, g := d.get("controller"), &c.terraform.Masters
	c.masterCount(1)
	count := cmp.Or(controller.get("autoScalingGroup.minSize"), controller.get("count"), d.get("controllerCount"))
	if n := c.countVariable(count, "masters.count"); n != nil {
		c.masterCount(*n)
	}
	c.textVariable(cmp.Or(controller.get("instanceType"), d.get("controllerInstanceType")), "masters.instance_type", &g.Type)
	c.volume(cmp.Or(controller.get("rootVolume.size"), d.get("controllerRootVolumeSize")), g, "masters")
	c.skip(controller.get("count"), overridden)
	c.skip(controller.get("createTimeout"), "it concerns only kube-aws")
	c.person(controller.get("autoScalingGroup"), "the number of masters is fixed, and they are replaced one at a time")
	c.person(controller.get("subnets"), "set masters.subnet_ids, unless they may use all subnets")
	c.kubeAWSInstances(controller, g, "masters", masters)

	c.extraArgs(d.get("kubernetes.apiServer.flags"), c.flagsOf(apiServer))
	c.extraArgs(d.get("apiServerFlags"), c.flagsOf(apiServer))
	c.extraArgs(d.get("controllerFlags"), c.flagsOf(controllerManager))
}

func (c *converter) kubeAWSPools(d *field) {
	pools := d.get("worker.nodePools").items()
	for _, p := range pools {
		g, pool := c.terraform.pool(p.get("name").String())
		name := "pools." + pool
		c.variable(p.get("name"), name)
		g.Min = c.countVariable(cmp.Or(p.get("autoScalingGroup.minSize"), p.get("count")), name+".min_size")
		g.Max = c.countVariable(p.get("autoScalingGroup.maxSize"), name+".max_size")
		c.listVariable(p.get("instanceType"), name+".instance_types", &g.Types)
		c.volume(p.get("rootVolume.size"), g, name)
		c.spot(cmp.Or(p.get("spotPrice"), p.get("spotFleet")), g, name)
		c.labels(p.get("nodeLabels"), g, name)
		c.taints(p.get("taints"), g, name)
		c.listVariable(p.get("targetGroup.arns"), name+".target_group_arns", &g.TargetGroups)
		c.person(p.get("subnets"), "set "+name+".subnet_ids, unless the pool may use all subnets")
		c.skip(p.get("count"), overridden)
		c.skipAll(p, "it concerns only kube-aws", "createTimeout", "waitSignal")
		c.skipUsual(p, usual{"targetGroup.enabled": "true"}, "remove "+name+".target_group_arns")
		c.personAll(p, "see the fields of a pool in the module's README", "autoScalingGroup", "targetGroup")
		c.kubeAWSInstances(p, g, name, at("pools").key(pool))
	}
	if len(pools) > 0 {
		return
	}

	g, _ := c.terraform.pool("workers")
	g.Min = c.countVariable(d.get("workerCount"), "pools.workers.min_size")
	c.listVariable(d.get("workerInstanceType"), "pools.workers.instance_types", &g.Types)
	c.volume(d.get("workerRootVolumeSize"), g, "pools.workers")
	c.spot(d.get("workerSpotPrice"), g, "pools.workers")
}

func (c *converter) spot(f *field, g *group, name string) {
	if c.usable(f) {
		g.Spot = true
		c.textVariable(f, name+".spot_max_price", &g.SpotPrice)
		c.person(f, name+" has spot instances: set its types and sizes")
	}
}

// kubeAWSInstances converts what controllers and node pools have in common.
func (c *converter) kubeAWSInstances(f *field, g *group, name string, section place) {
	c.listVariable(f.get("securityGroupIds"), name+".security_group_ids", &g.SecurityGroups)
	c.personRest(f.get("rootVolume"), "the root volume is gp3, and encrypted: see volume_* in "+name)
	c.person(f.get("iam"), "the module makes the roles: name your policies in additional_policy_arns")
	c.person(f.get("customSystemdUnits"), "they were written for Container Linux: put those that still apply into `units`")

	for _, file := range f.get("customFiles").items() {
		mode, err := strconv.ParseUint(cmp.Or(file.get("permissions").String(), "0644"), 0, 12)
		if file.get("content") == nil || err != nil {
			c.person(file, "it is a template, or has no valid permissions: write it as one of `files`")
		}
		c.file(file, section, file.get("path").String(), fmt.Sprintf("%04o", mode), file.get("content").String())
	}
}

func (c *converter) kubeAWSRest(d *field) {
	t := &c.terraform
	c.textVariable(cmp.Or(d.get("vpc.id"), d.get("vpcId")), "vpc_id", &t.VPC)
	for _, subnet := range d.get("subnets").items() {
		c.listVariable(subnet.get("id"), "subnet_ids", &t.Subnets)
	}
	c.tags(d.get("stackTags"))

	c.skipAll(d, "the module uses a VPC that exists", "vpc", "vpcCIDR", "instanceCIDR", "availabilityZone", "subnets", "routeTableId",
		"internetGateway", "internetGatewayId", "controllerIP")
	c.person(d.orDefault("mapPublicIPs", boolean, "true"), "set public_ip of masters and of each pool that is in public subnets")
	c.skipAll(d, noSSH, "keyName", "sshAuthorizedKeys", "sshAccessAllowedSourceCIDRs")
	c.personAll(d, "masters run etcd on their root volumes: size them for it",
		"etcd", "etcdCount", "etcdInstanceType", "etcdRootVolumeSize", "etcdDataVolumeSize")
	c.skipAll(d, "all nodes have the AMI with the agent", "releaseChannel", "amiId", "containerRuntime", "disableContainerLinuxAutomaticUpdates",
		"hyperkubeImageRepo", "hyperkubeImage")
	c.skipAll(d, "the module makes the store and its key", "s3URI", "artifactURL", "kmsKeyArn")
	c.skipAll(d, "the agent issues and renews certificates", "tlsCADurationDays", "tlsCertDurationDays", "manageCertificates")
	c.skipAll(d, "it concerns only kube-aws", "cloudformation", "waitSignal", "adminAPIEndpointName")
	c.personAll(d, "set api_load_balancer, and point the API's name at it", "createRecordSet", "hostedZone", "hostedZoneId", "recordSetTTL")
	c.personAll(d, "install what you need of it from addons/: see docs/reference/addons.md", "addons", "kubeAwsPlugins", "kubernetesDashboard", "useCalico",
		"cloudWatchLogging", "kubeResourcesAutosave", "kubeDns")
	for _, f := range d.entries() {
		c.usable(f)
	}
}

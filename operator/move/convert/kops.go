package convert

import (
	"cmp"
	"net"
	"strings"
)

// kops converts kops.k8s.io/v1alpha2 (pkg/apis/kops/v1alpha2 in kOps).
func (c *converter) kops(documents []*field) error {
	cluster, err := only(documents, "Cluster", "name the cluster's directory in the state store, or the output of `kops get -o yaml`")
	if err != nil {
		return err
	}
	spec := cluster.get("spec")
	c.name(cluster.get("metadata.name"))
	c.kubernetesVersion(spec.get("kubernetesVersion"), "kOps")

	groups := documentsOf(documents, "InstanceGroup")
	c.findGroupHooks(spec, groups)
	c.kopsDefaults(spec)
	c.kopsNodeSettings(spec, allNodes) // first, since flags name its files
	c.kopsNetworks(spec)
	c.kopsComponents(spec)
	c.kopsEtcd(spec.get("etcdClusters"))
	c.kopsAccess(spec)
	c.kopsAddons(spec)
	subnets := c.kopsInfrastructure(spec)
	c.kopsGroups(groups, subnets)
	c.ipFamily()

	for _, d := range documents {
		c.skipAll(d, "it names the format", "apiVersion", "kind")
		c.skipRest(d.get("metadata"), "it is kOps' bookkeeping")
		if d.get("kind").String() == "SSHCredential" {
			c.skipRest(d, noSSH)
		}
	}
	c.infrastructure(true)
	return nil
}

const (
	noSSH      = "the module gives shells through Session Manager"
	otherStore = "the new store is another: never use kOps' own"
)

// maxRoleName is IAM's limit, in characters.
const maxRoleName = 64

// kopsDefaults sets what kOps does unless the spec says otherwise (pkg/model/components).
func (c *converter) kopsDefaults(spec *field) {
	internal := "https://api.internal." + c.Cluster
	port := cmp.Or(spec.get("kubeAPIServer.securePort").String(), "443")
	c.imply(securePort, port)
	c.imply(at("kubernetes.apiEndpoint"), "https://"+net.JoinHostPort("api.internal."+c.Cluster, port))
	c.imply(at("kubernetes.serviceAccountIssuers"), []string{internal})
	c.kopsJWKS(spec)
	c.imply(apiServer.section.at("extraArgs.api-audiences"), "kubernetes.svc.default")
	c.imply(at("pki.keyAlgorithm"), "RSA-2048")
	c.implyItem(at("pki.names"), "api."+c.Cluster)
	c.imply(at("discovery.mode"), "gossip")                     // dns-controller owns the zone's records until the end
	if role := "nodes." + c.Cluster; len(role) <= maxRoleName { // kOps shortens a longer one
		c.imply(at("join.iamRoles"), []string{role})
	} else {
		c.imply(at("join.iamRoles"), []string{c.terraform.Name + "-minion"})
	}
	c.terraform.Tags["KubernetesCluster"] = c.Cluster

	// The cloud controller's pod mounts this file.
	c.implyItem(masters.at("files"), map[string]any{"path": "/etc/kubernetes/cloud.config", "content": "[global]\n"})
	c.todo("etcd", "add the certificate of etcd-peers-ca-main to the keyset etcd-clients-ca, and roll the old masters: see docs/guides/move-in.md")
}

func (c *converter) kopsNetworks(spec *field) {
	if spec.get("nonMasqueradeCIDR").String() == "::/0" {
		spec.orDefault("serviceClusterIPRange", text, "fd00:5e4f:ce::/108")
	}
	c.setList(spec.get("serviceClusterIPRange"), at("kubernetes.serviceCIDRs"))
	c.setList(spec.get("podCIDR"), at("kubernetes.podCIDRs"))
	c.setText(spec.get("clusterDNSDomain"), at("kubernetes.clusterDomain"))
	c.setText(spec.get("kubeDNS.domain"), at("kubernetes.clusterDomain"))
	c.kopsNonMasquerade(spec)
	c.kopsLocalDNS(spec)

	for _, plugin := range spec.get("networking").entries() {
		switch plugin.key {
		case "kubenet", "classic", "external", "kopeio":
			c.person(plugin, "it needs routes that nobody would write for the new nodes: switch the old cluster to a CNI plugin first")
		case "amazonvpc":
			c.set(plugin, eniPods, true)
			for _, name := range zeroIsOff { // as kOps does, against leaked interfaces
				c.skip(spec.get("kubelet").child(name), overridden)
				c.imply(minions.at("kubelet.config").key(name), "0s")
			}
		default:
			if ipam := plugin.get("ipam"); ipam.String() == "eni" {
				c.set(ipam, eniPods, true)
			}
			c.set(plugin, at("network.mode"), "none")
		}
	}

	c.addTexts(spec.get("masterPublicName"), at("pki.names"))
	c.addTexts(spec.get("masterInternalName"), at("pki.names"))
	c.addTexts(spec.get("additionalSans"), at("pki.names"))
	c.person(spec.get("api.loadBalancer"), "the load balancer stays: add its DNS name to pki.names, and at the step `retire` its target group for "+
		"port 443 to target_group_arns of masters")
	c.person(spec.get("api.dns"), "dns-controller writes the API's public name, and ends with the old masters: point that name at a load balancer")
	c.usable(spec.get("api"))
	c.skipAll(spec, "nodes find each other by the agent's gossip; set discovery.zoneID once dns-controller is gone",
		"dnsZone", "topology", "gossipConfig", "dnsControllerGossipConfig")
	c.person(spec.get("externalDns"), "kOps' DNS controller ends with the old masters: if Services or Ingresses use it, install external-dns")
}

func (c *converter) kopsAccess(spec *field) {
	if mode := spec.orDefault("authorization", mapping, ""); mode.child("rbac") == nil && mode.child("alwaysAllow") == nil {
		c.person(mode, "kOps allows every request, but masters use RBAC: switch the old cluster to it first")
	}
	c.skip(spec.get("authorization.rbac"), "masters use RBAC")
	c.person(spec.get("authorization.alwaysAllow"), "masters use RBAC: switch the old cluster to it first")
	if encrypts := spec.get("encryptionConfig"); encrypts.isTrue() {
		c.encryption(encrypts)
	} else if encrypts.isFalse() {
		c.skip(encrypts, "it is off")
	}

	aws := spec.get("authentication.aws")
	for _, m := range aws.get("identityMappings").items() {
		if strings.Contains(m.get("username").String(), "{{") {
			c.person(m, "access.iam has no templates: add it there without `user`, and the name is the session's ARN, which ends in its name")
		}
		if c.usable(m) {
			c.add(m, at("access.iam"), map[string]any{"arn": m.get("arn").String(), "user": m.get("username").String(), "groups": m.get("groups").texts()})
		}
	}
	c.personRest(aws, "masters authenticate IAM identities themselves: put the mappings of aws-iam-authenticator into access.iam")

	irsa := spec.get("serviceAccountIssuerDiscovery")
	if irsa != nil && spec.get("kubeAPIServer.serviceAccountIssuer") == nil {
		c.person(irsa, "the issuer of tokens is this bucket's URL: convert the state store, which has it, or set kubernetes.serviceAccountIssuers "+
			"and the flag service-account-jwks-uri")
	}
	c.skip(irsa, "the bucket and the OIDC provider stay, and `rekindle pki import` records the bucket for rotations")

	iam := spec.get("iam")
	c.textVariable(iam.get("permissionsBoundary"), "permissions_boundary_arn", &c.terraform.Boundary)
	c.skipUsual(iam, usual{"legacy": "false", "allowContainerRegistry": "true"},
		"the module's roles may pull from ECR, and little else: see docs/reference/permissions.md")
	c.skipAll(iam, "the roles of service accounts stay", "useServiceAccountExternalPermissions", "serviceAccountExternalPermissions")
	c.usable(iam)
	c.person(spec.get("additionalPolicies"), "make managed policies of them, and name those in additional_policy_arns")
	c.skip(spec.get("externalPolicies.bastion"), noSSH)
	for _, role := range spec.get("externalPolicies").entries() {
		name := map[string]string{"master": "master", "control-plane": "master", "node": "minion"}[role.key]
		if name != "" && c.usable(role) {
			c.terraform.Policies[name] = map[string]string{}
			for _, arn := range role.texts() {
				c.terraform.Policies[name][arn[strings.LastIndex(arn, ":")+1:]] = arn
			}
			c.variable(role, "additional_policy_arns")
		}
	}
}

func (c *converter) kopsAddons(spec *field) {
	const unmanaged = "it keeps running, but nothing updates it any more: after the move, copy its manifest from addons/ in the state store to addons/"
	c.person(spec.get("cloudConfig.elbSecurityGroup"), "add it to /etc/kubernetes/cloud.config in roles.master.files")
	c.person(spec.get("cloudConfig.disableSecurityGroupIngress"), "add it to /etc/kubernetes/cloud.config in roles.master.files")
	c.person(spec.get("karpenter"), "its nodes need this product's AMI and user-data: see docs/guides/ready.md")
	c.person(spec.get("clusterAutoscaler"), "it keeps running, and must learn the new groups: see docs/guides/autoscaling.md")
	c.kopsTerminationHandler(spec.get("nodeTerminationHandler"))
	c.skip(spec.get("kubeDNS.serverIP"), "the Service of DNS stays")
	for _, name := range []string{
		"addons", "awsLoadBalancerController", "certManager", "cloudConfig", "cloudControllerManager", "kubeDNS", "metricsServer",
		"nodeProblemDetector", "podIdentityWebhook", "snapshotController",
	} {
		if addon := spec.get(name); addon.get("enabled").isFalse() {
			c.skip(addon, "it is off")
		} else {
			c.person(addon, unmanaged)
		}
	}
}

func (c *converter) kopsTerminationHandler(f *field) {
	if drains := f.get("enableRebalanceDraining"); drains.isTrue() && !f.get("enabled").isFalse() {
		c.person(drains, "give each spot pool capacity_rebalance: its group then replaces such a node, which drains it")
	}
	c.skipAll(f, "the agent replaces the handler; delete that after the move", "version", "cpuRequest", "memoryRequest", "memoryLimit",
		"managedASGTag", "enableSQSTerminationDraining", "deleteSQSMsgIfNodeNotFound")
	c.skipUsual(f, usual{
		"enabled": "true", "enableRebalanceDraining": "false", "enableRebalanceMonitoring": "false", "enableScheduledEventDraining": "true",
		"enableSpotInterruptionDraining": "true", "enableOutOfServiceTaint": "false", "excludeFromLoadBalancers": "true",
		"podTerminationGracePeriod": "-1", "prometheusEnable": "false", "taintNode": "false",
	}, "the agent drains its node before a termination, a spot interruption and a scheduled event: keep the handler if you need more")
	c.usable(f)
}

// kopsInfrastructure returns the subnets, by name.
func (c *converter) kopsInfrastructure(spec *field) map[string]*field {
	t, subnets := &c.terraform, map[string]*field{}
	if cloud := spec.get("cloudProvider"); cloud.String() != "aws" {
		c.person(cloud, "the agent runs only on EC2")
	} else {
		c.skip(cloud, "the agent runs on EC2")
	}

	c.textVariable(spec.get("networkID"), "vpc_id", &t.VPC)
	for _, subnet := range spec.get("subnets").items() {
		subnets[subnet.get("name").String()] = subnet
		if id := subnet.get("id"); subnet.get("type").String() != "Utility" && c.usable(id) {
			c.listVariable(id, "subnet_ids", &t.Subnets)
		}
	}
	const stays = "the VPC stays as it is. If kOps has made it, nothing manages it afterwards"
	c.skipAll(spec, stays, "subnets", "networkCIDR", "additionalNetworkCIDRs", "DisableSubnetTags")

	c.apiClients(spec.get("kubernetesApiAccess"))
	c.tags(spec.get("cloudLabels"))
	c.person(spec.get("nodePortAccess"), "open the ports that you use with `ingress` of a pool")
	c.person(spec.get("warmPool"), "set warm_pool_size of each pool that needs one")
	c.skipAll(spec, noSSH, "sshAccess", "sshKeyName")
	c.skipAll(spec, otherStore, "configBase", "configStore", "keyStore", "secretStore")
	c.skipAll(spec, "it concerns only kOps", "channel", "target", "project")
	c.kopsUpdates(spec)
	c.skipUsual(spec, usual{"isolateMasters": "false"}, "masters are ordinary Nodes with a taint, and run DaemonSets")
	c.skipUsual(spec, usual{"ntp.managed": "true", "useHostCertificates": "false"}, "see to it in the AMI, or with the components' mounts")
	return subnets
}

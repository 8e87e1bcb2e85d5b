package convert

import (
	"cmp"
	"strings"
)

const (
	noVariable = "the module has no variable for it: change its launch template or its group, if you need this"
	overridden = "the old tool ignores it, because of another field"
)

// kopsInstances converts what masters and pools have in common.
func (c *converter) kopsInstances(spec *field, g *group, name string, section place) {
	c.kopsVolume(spec, g, name)
	g.PublicIP = cmp.Or(g.PublicIP, c.switchVariable(spec.get("associatePublicIp"), name+".public_ip"))
	g.Monitoring = c.switchVariable(spec.get("detailedInstanceMonitoring"), name+".detailed_monitoring")
	if rebalances := spec.get("capacityRebalance"); rebalances.isTrue() && strings.HasPrefix(name, "pools.") {
		g.Rebalances = c.switchVariable(rebalances, name+".capacity_rebalance")
	}
	c.listVariable(spec.get("additionalSecurityGroups"), name+".security_group_ids", &g.SecurityGroups)
	c.listVariable(spec.get("securityGroupOverride"), name+".security_group_ids", &g.SecurityGroups)
	c.kopsNodeSettings(spec, section)
	c.kopsKubelet(section, spec.get("kubelet"))
	c.kopsUpdates(spec)

	c.skip(spec.get("image"), "all nodes have the AMI with the agent")
	c.skip(spec.get("compressUserData"), "it concerns only kOps")
	c.skipUsual(spec, usual{"instanceMetadata.httpTokens": "required", "instanceMetadata.httpPutResponseHopLimit": "1"},
		"the metadata service of new nodes needs tokens, and pods do not reach it: give them roles with access.pods or IRSA")
	c.person(spec.get("additionalUserData"), "put the scripts into `files` and `units`, or into the AMI")
	c.person(spec.get("cloudLabels"), "the module has one set of tags for all groups: add those that you need to tags")
	c.personAll(spec, "the module attaches no further volumes: see docs/guides/volumes.md", "volumes", "volumeMounts")
	c.skipUsual(spec, usual{
		"manager": "CloudGroup", "capacityRebalance": "false", "cpuCredits": "", "iam": "", "instanceInterruptionBehavior": "terminate",
		"instanceProtection": "false", "maxInstanceLifetime": "0s", "spotDurationInMinutes": "", "suspendProcesses": "", "tenancy": "default",
	}, noVariable)
}

// What every gp3 volume has. The throughput is in MiB/s.
const (
	baseIOPS       = 3000
	baseThroughput = 125
)

func (c *converter) kopsVolume(spec *field, g *group, name string) {
	c.volume(spec.get("rootVolumeSize"), g, name)
	if n, _ := spec.get("rootVolumeIops").count(); n >= baseIOPS {
		g.IOPS = c.countVariable(spec.get("rootVolumeIops"), name+".volume_iops")
	}
	if n, _ := spec.get("rootVolumeThroughput").count(); n >= baseThroughput {
		g.Throughput = c.countVariable(spec.get("rootVolumeThroughput"), name+".volume_throughput")
	}
	if spec.get("rootVolumeEncryption").isTrue() { // otherwise kOps ignores the key
		c.textVariable(spec.get("rootVolumeEncryptionKey"), name+".volume_kms_key_arn", &g.VolumeKey)
	}

	c.skipUsual(spec, usual{
		"rootVolumeType": "gp3", "rootVolumeEncryption": "true", "rootVolumeOptimization": "false", "rootVolumeDeleteOnTermination": "true",
		"rootVolumeIops": "", "rootVolumeThroughput": "", "rootVolumeEncryptionKey": "",
	}, "the root volume is gp3, encrypted, and deleted with its instance: see volume_* in "+name)
}

func (c *converter) kopsUpdates(spec *field) {
	c.person(spec.get("rollingUpdate"), "set rollout.wavePercent for publications; a new AMI replaces a tenth of a group at a time")
	c.skipUsual(spec, usual{"updatePolicy": "external"}, "nodes get the system's updates with a new AMI")
}

package cloud

import (
	"fmt"
	"slices"
	"strings"
)

// demand is one action on one resource. A request makes several, and a policy has to allow them all.
// (Service Authorization Reference, "Actions, resources, and condition keys")
type demand struct {
	action, resource string
	keys             map[string][]string // the values of condition keys
}

// creates lists the kinds of resources that an action of EC2 makes.
var creates = map[string][]string{
	"CreateFleet":          {"fleet", "instance", "volume"},
	"CreateLaunchTemplate": {"launch-template"},
	"CreateSecurityGroup":  {"security-group"},
	"CreateVolume":         {"volume"},
	"RunInstances":         {"instance", "volume", "network-interface"},
}

func (a *call) demands() (all []demand) {
	switch {
	case strings.HasPrefix(a.action, "Describe"):
	case a.service.name == "ec2":
		all = a.ec2Demands()
	case a.service.name == "elasticloadbalancing":
		all = a.elbDemands()
	}

	if len(all) == 0 {
		return []demand{{action: a.service.name + ":" + a.action, resource: "*"}}
	}
	return all
}

// newDemand returns a demand on a resource that has some tags, by a request that asks for others.
func newDemand(action, resource string, has, asked map[string]string) demand {
	d := demand{action, resource, map[string][]string{}}
	for key, value := range has {
		d.keys["aws:ResourceTag/"+key] = []string{value}
	}
	for key, value := range asked {
		d.keys["aws:RequestTag/"+key] = []string{value}
		d.keys["aws:TagKeys"] = append(d.keys["aws:TagKeys"], key)
	}
	return d
}

func (d demand) with(key, value string) demand {
	d.keys[key] = []string{value}
	return d
}

// ARN returns the ARN of a resource of EC2.
func (c *Cloud) ARN(id string) string {
	if resourceType(id) == "image" {
		return fmt.Sprintf("arn:%s:ec2:%s::image/%s", c.opts.Partition, c.opts.Region, id)
	}
	return c.arn("ec2", c.opts.Region, resourceType(id)+"/"+id)
}

func (a *call) ec2Demands() (all []demand) {
	ids := slices.Concat(a.form.list("InstanceId"), a.form.list("ResourceId"))
	for _, name := range []string{"GroupId", "InstanceId", "VolumeId", "VpcId"} {
		ids = append(ids, a.form[name]...)
	}
	if t := a.template(""); t != nil && a.action == "DeleteLaunchTemplate" {
		ids = append(ids, t.ID)
	}
	for _, id := range ids {
		all = append(all, newDemand("ec2:"+a.action, a.ARN(id), a.tags[id], a.form.tags("Tag")))
	}

	all = append(all, a.creationDemands(a.action, nil)...)
	for _, l := range a.launches() {
		all = append(all, a.launchDemands(l)...)
	}
	return all
}

// creationDemands returns the demands for what an action makes and tags. The template may be nil.
func (a *call) creationDemands(action string, t *launchTemplate) (all []demand) {
	for _, kind := range creates[action] {
		resource, tags := a.arn("ec2", a.opts.Region, kind+"/*"), a.form.tagsFor("", kind)
		if len(tags) == 0 && t != nil {
			tags = t.data.tagsFor(templateData, kind)
		}

		all = append(all, newDemand("ec2:"+action, resource, nil, tags))
		if len(tags) > 0 {
			all = append(all, newDemand("ec2:CreateTags", resource, nil, tags).with("ec2:CreateAction", action))
		}
	}
	return all
}

// launchDemands returns the demands for what a launch uses. A fleet calls RunInstances with its caller's permissions.
func (a *call) launchDemands(l launch) []demand {
	spec := l.spec()
	used := append(l.template.data.list(templateData+"NetworkInterface.1.SecurityGroupId"), l.template.ID, spec.ImageID, spec.SubnetID)
	all := a.creationDemands("RunInstances", l.template)
	for _, id := range slices.DeleteFunc(used, func(id string) bool { return id == "" }) {
		all = append(all, newDemand("ec2:"+a.action, a.ARN(id), a.tags[id], nil), newDemand("ec2:RunInstances", a.ARN(id), a.tags[id], nil))
	}

	pass := newDemand("iam:PassRole", a.arn("iam", "", "role/"+spec.Role), nil, nil)
	return append(all, pass.with("iam:PassedToService", "ec2."+a.partition.domain))
}

func (a *call) elbDemands() (all []demand) {
	action, asked := "elasticloadbalancing:"+a.action, a.form.tags("Tags.member")
	arns := a.form.list("ResourceArns.member")
	for _, name := range []string{"ListenerArn", "LoadBalancerArn", "RuleArn", "TargetGroupArn"} {
		arns = append(arns, a.form[name]...)
	}
	if len(arns) == 0 {
		arns = []string{a.arn("elasticloadbalancing", a.opts.Region, "*")}
	}

	for _, arn := range arns {
		all = append(all, newDemand(action, arn, a.elb.tags[arn], asked))
	}
	if strings.HasPrefix(a.action, "Create") && len(asked) > 0 {
		tagging := newDemand("elasticloadbalancing:AddTags", arns[0], nil, asked)
		all = append(all, tagging.with("elasticloadbalancing:CreateAction", a.action))
	}
	return all
}

package cloud

import (
	"cmp"
	"encoding/base64"
	"fmt"
	"maps"
	"slices"
	"strconv"
)

// templateData precedes the settings of an instance in CreateLaunchTemplate.
const templateData = "LaunchTemplateData."

// launchTemplate has one version.
type launchTemplate struct {
	ID   string   `xml:"launchTemplateId"`
	Name string   `xml:"launchTemplateName"`
	Tags []xmlTag `xml:"tagSet>item"`

	data params // of the request that made it
}

// template returns the template whose name or ID follows prefix in the request, or nil.
func (a *call) template(prefix string) *launchTemplate {
	for _, t := range a.templates {
		if t.Name == a.form.get(prefix+"LaunchTemplateName") || t.ID == a.form.get(prefix+"LaunchTemplateId") {
			return t
		}
	}
	return nil
}

var errNoTemplate = errorf(400, "InvalidLaunchTemplateName.NotFoundException",
	"At least one of the launch templates specified in the request does not exist.")

func createLaunchTemplate(a *call) (any, error) {
	if a.template("") != nil {
		return nil, errorf(400, "InvalidLaunchTemplateName.AlreadyExistsException", "Launch template name already in use.")
	}
	if _, err := base64.StdEncoding.DecodeString(a.form.get(templateData + "UserData")); err != nil {
		return nil, errorf(400, "InvalidUserData.Malformed", "Invalid BASE64 encoding of user data.")
	}

	tags := a.form.tagsFor("", "launch-template")
	t := &launchTemplate{ID: a.id("lt"), Name: a.form.get("LaunchTemplateName"), Tags: xmlTags(tags), data: a.form}
	a.templates[t.Name], a.tags[t.ID] = t, tags
	return xmlOneTemplate{t}, nil
}

type xmlOneTemplate struct {
	Template *launchTemplate `xml:"launchTemplate"`
}

func deleteLaunchTemplate(a *call) (any, error) {
	t := a.template("")
	if t == nil {
		return nil, errNoTemplate
	}
	delete(a.templates, t.Name)
	delete(a.tags, t.ID)
	return xmlOneTemplate{t}, nil
}

func describeLaunchTemplates(a *call) (any, error) {
	names := a.form.list("LaunchTemplateName")
	if len(names) == 0 {
		names = slices.Sorted(maps.Keys(a.templates))
	}

	var all []*launchTemplate
	for _, name := range names {
		t := a.templates[name]
		if t == nil {
			return nil, errNoTemplate
		}
		accepted, err := a.accept(a.tags[t.ID], oneValueEach(map[string]string{"launch-template-name": name}))
		if err != nil {
			return nil, err
		}
		if accepted {
			all = append(all, t)
		}
	}

	items, next, err := ec2Page(a, all)
	return struct {
		Templates []*launchTemplate `xml:"launchTemplates>item"`
		NextToken string            `xml:"nextToken,omitempty"`
	}{items, next}, err
}

// launch is a template with what a request overrides.
type launch struct {
	template *launchTemplate
	override xmlOverride
}

type xmlOverride struct {
	Type   string `xml:"instanceType"`
	Subnet string `xml:"subnetId"`
	Zone   string `xml:"availabilityZone,omitempty"`
	Image  string `xml:"imageId,omitempty"`
}

// launches returns the choices that CreateFleet has, or the one of a RunInstances with a template.
func (a *call) launches() (all []launch) {
	if t := a.template("LaunchTemplate."); t != nil {
		return []launch{{t, xmlOverride{Type: a.form.get("InstanceType"), Subnet: a.form.get("NetworkInterface.1.SubnetId")}}}
	}

	for n := 1; ; n++ {
		config := fmt.Sprintf("LaunchTemplateConfigs.%d.", n)
		t := a.template(config + "LaunchTemplateSpecification.")
		if t == nil {
			return all
		}
		for m := 1; a.form.has(fmt.Sprintf("%sOverrides.%d.InstanceType", config, m)); m++ {
			get := func(name string) string { return a.form.get(fmt.Sprintf("%sOverrides.%d.%s", config, m, name)) }
			all = append(all, launch{t, xmlOverride{get("InstanceType"), get("SubnetId"), get("AvailabilityZone"), get("ImageId")}})
		}
	}
}

func (l launch) spec() InstanceSpec {
	get := func(name string) string { return l.template.data.get(templateData + name) }
	userData, _ := base64.StdEncoding.DecodeString(get("UserData"))         // createLaunchTemplate has checked it
	hops, _ := strconv.Atoi(get("MetadataOptions.HttpPutResponseHopLimit")) // 0 is the default
	prefixes, _ := strconv.Atoi(get("NetworkInterface.1.Ipv4PrefixCount"))  // likewise
	return InstanceSpec{
		ImageID: cmp.Or(l.override.Image, get("ImageId")), Type: l.override.Type, SubnetID: l.override.Subnet,
		UserData: userData, Role: get("IamInstanceProfile.Name"), IPv4Prefixes: prefixes,
		Metadata: MetadataOptions{HopLimit: hops, Tags: get("MetadataOptions.InstanceMetadataTags") == "enabled"},
	}
}

// createFleet launches a fleet of the type instant. It takes the smallest of the instance types, as the cheapest.
func createFleet(a *call) (any, error) {
	choices := a.launches()
	count, err := a.form.integer("TargetCapacitySpecification.TotalTargetCapacity", 0)
	switch {
	case err != nil:
		return nil, err
	case a.form.get("Type") != "instant":
		return nil, errorf(400, "Unsupported", "The fake has only fleets of the type instant.")
	case len(choices) == 0:
		return nil, errNoTemplate
	}

	chosen := slices.MinFunc(choices, func(x, y launch) int {
		return instanceTypes[x.override.Type].memoryMiB - instanceTypes[y.override.Type].memoryMiB
	})
	spec, market := chosen.spec(), a.form.get("TargetCapacitySpecification.DefaultTargetCapacityType")
	spec.Tags, spec.Spot = a.form.tagsFor("", "instance"), market == "spot"
	var ids []string
	for range count {
		i, err := a.launch(spec, "")
		if err != nil {
			return nil, err
		}
		ids = append(ids, i.ID)
	}

	return struct {
		ID        string      `xml:"fleetId"`
		Template  string      `xml:"fleetInstanceSet>item>launchTemplateAndOverrides>launchTemplateSpecification>launchTemplateId"`
		Override  xmlOverride `xml:"fleetInstanceSet>item>launchTemplateAndOverrides>overrides"`
		Market    string      `xml:"fleetInstanceSet>item>lifecycle"`
		Type      string      `xml:"fleetInstanceSet>item>instanceType"`
		Instances []string    `xml:"fleetInstanceSet>item>instanceIds>item"`
	}{a.id("fleet"), chosen.template.ID, chosen.override, market, spec.Type, ids}, nil
}

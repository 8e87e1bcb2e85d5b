package cloud

import (
	"maps"
	"slices"
)

var ec2Operations = map[string]operation{
	"AssignPrivateIpAddresses":        assignPrivateIPAddresses,
	"AssociateAddress":                associateAddress,
	"AttachNetworkInterface":          attachNetworkInterface,
	"AttachVolume":                    attachVolume,
	"AuthorizeSecurityGroupIngress":   authorizeSecurityGroupIngress,
	"CreateFleet":                     createFleet,
	"CreateLaunchTemplate":            createLaunchTemplate,
	"CreateNetworkInterface":          createNetworkInterface,
	"CreateSecurityGroup":             createSecurityGroup,
	"CreateTags":                      createTags,
	"CreateVolume":                    createVolume,
	"DeleteLaunchTemplate":            deleteLaunchTemplate,
	"DeleteNetworkInterface":          deleteNetworkInterface,
	"DeleteSecurityGroup":             deleteSecurityGroup,
	"DeleteTags":                      deleteTags,
	"DeleteVolume":                    deleteVolume,
	"DescribeAddresses":               describeAddresses,
	"DescribeAvailabilityZones":       describeAvailabilityZones,
	"DescribeImages":                  describeImages,
	"DescribeInstances":               describeInstances,
	"DescribeInstanceStatus":          describeInstanceStatus,
	"DescribeInstanceTypeOfferings":   describeInstanceTypeOfferings,
	"DescribeInstanceTypes":           describeInstanceTypes,
	"DescribeLaunchTemplates":         describeLaunchTemplates,
	"DescribeNetworkInterfaces":       describeNetworkInterfaces,
	"DescribeRegions":                 describeRegions,
	"DescribeRouteTables":             describeRouteTables,
	"DescribeSecurityGroups":          describeSecurityGroups,
	"DescribeSpotPriceHistory":        describeSpotPriceHistory,
	"DescribeSubnets":                 describeSubnets,
	"DescribeTags":                    describeTags,
	"DescribeVolumes":                 describeVolumes,
	"DescribeVpcs":                    describeVpcs,
	"DetachNetworkInterface":          detachNetworkInterface,
	"DetachVolume":                    detachVolume,
	"DisassociateAddress":             disassociateAddress,
	"ModifyInstanceAttribute":         modifyInstanceAttribute,
	"ModifyNetworkInterfaceAttribute": modifyNetworkInterfaceAttribute,
	"RebootInstances":                 rebootInstances,
	"RevokeSecurityGroupIngress":      revokeSecurityGroupIngress,
	"RunInstances":                    runInstances,
	"StartInstances":                  startInstances,
	"StopInstances":                   stopInstances,
	"TerminateInstances":              terminateInstances,
	"UnassignPrivateIpAddresses":      unassignPrivateIPAddresses,
}

// ok is the reply of operations that return no data.
type ok struct {
	Return bool `xml:"return"`
}

// xmlTag is one tag of a resource.
type xmlTag struct {
	Key   string `xml:"key"`
	Value string `xml:"value"`
}

func xmlTags(tags map[string]string) []xmlTag {
	var all []xmlTag
	for _, k := range slices.Sorted(maps.Keys(tags)) {
		all = append(all, xmlTag{k, tags[k]})
	}
	return all
}

// ec2Page is page with the limits that EC2 sets.
func ec2Page[T any](a *call, items []T) ([]T, string, error) {
	size, err := a.form.integer("MaxResults", 0)
	if err != nil {
		return nil, "", err
	}
	if a.form.has("MaxResults") && (size < 5 || size > 1000) {
		return nil, "", errorf(400, "InvalidParameterValue",
			"Value ( %d ) for parameter maxResults is invalid. Expecting a value between 5 and 1000.", size)
	}
	return page(a, items, size, a.form.get("NextToken"))
}

// accept reports whether a resource matches the request's filters. It handles tag filters itself and calls values to get the resource's
// values for any other filter name.
func (a *call) accept(tags map[string]string, values func(name string) ([]string, bool)) (bool, error) {
	return accept(a.filters(), tags, values)
}

// filters parses the request's filters. Operations that list thousands of resources call it once, not per resource.
func (a *call) filters() []filter { return a.form.filters("Filter", "Value") }

// accept is like call.accept, but takes parsed filters.
func accept(filters []filter, tags map[string]string, values func(name string) ([]string, bool)) (bool, error) {
	for _, f := range filters {
		var have []string
		if key, isTag := cutTag(f.name); isTag {
			if v, found := tags[key]; found {
				have = []string{v}
			}
		} else if f.name == "tag-key" {
			have = slices.Collect(maps.Keys(tags))
		} else if v, known := values(f.name); known {
			have = v
		} else {
			return false, errorf(400, "InvalidParameterValue", "The filter '%s' is invalid", f.name)
		}
		if !f.matches(have...) {
			return false, nil
		}
	}
	return true, nil
}

// oneValueEach returns the lookup that accept needs, for a resource that has one value for each filter.
func oneValueEach(values map[string]string) func(name string) ([]string, bool) {
	return func(name string) ([]string, bool) {
		value, known := values[name]
		return []string{value}, known
	}
}

func cutTag(name string) (string, bool) {
	if len(name) > 4 && name[:4] == "tag:" {
		return name[4:], true
	}
	return "", false
}

func describeRegions(a *call) (any, error) {
	type region struct {
		Name     string `xml:"regionName"`
		Endpoint string `xml:"regionEndpoint"`
		OptIn    string `xml:"optInStatus"`
	}
	name := a.opts.Region
	return struct {
		Regions []region `xml:"regionInfo>item"`
	}{[]region{{name, "ec2." + name + "." + a.partition.domain, "opt-in-not-required"}}}, nil
}

func describeAvailabilityZones(a *call) (any, error) {
	type zone struct {
		Name   string `xml:"zoneName"`
		ID     string `xml:"zoneId"`
		Region string `xml:"regionName"`
		State  string `xml:"zoneState"`
		Type   string `xml:"zoneType"`
	}
	var out struct {
		Zones []zone `xml:"availabilityZoneInfo>item"`
	}
	for _, z := range a.zones {
		out.Zones = append(out.Zones, zone{z, zoneID(z), a.opts.Region, "available", "availability-zone"})
	}
	return out, nil
}

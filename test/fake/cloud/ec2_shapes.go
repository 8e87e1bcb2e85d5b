package cloud

import (
	"fmt"
	"maps"
	"slices"
)

// instanceStates maps state names to EC2's numeric codes.
var instanceStates = map[string]int{
	"pending": 0, "running": 16, "shutting-down": 32, "terminated": 48, "stopping": 64, "stopped": 80,
}

type xmlState struct {
	Code int    `xml:"code"`
	Name string `xml:"name"`
}

func stateOf(name string) xmlState { return xmlState{instanceStates[name], name} }

type xmlGroup struct {
	ID   string `xml:"groupId"`
	Name string `xml:"groupName"`
}

type xmlInstance struct {
	ID         string   `xml:"instanceId"`
	ImageID    string   `xml:"imageId"`
	State      xmlState `xml:"instanceState"`
	Reason     string   `xml:"reason"`
	PrivateDNS string   `xml:"privateDnsName"`
	PublicDNS  string   `xml:"dnsName"`
	KeyName    string   `xml:"keyName,omitempty"`
	Type       string   `xml:"instanceType"`
	LaunchTime string   `xml:"launchTime"`
	Placement  struct {
		Zone    string `xml:"availabilityZone"`
		ZoneID  string `xml:"availabilityZoneId"`
		Tenancy string `xml:"tenancy"`
	} `xml:"placement"`
	SubnetID        string         `xml:"subnetId,omitempty"`
	VpcID           string         `xml:"vpcId,omitempty"`
	PrivateIP       string         `xml:"privateIpAddress,omitempty"`
	PublicIP        string         `xml:"ipAddress,omitempty"`
	IPv6            string         `xml:"ipv6Address,omitempty"`
	SourceDestCheck bool           `xml:"sourceDestCheck"`
	Groups          []xmlGroup     `xml:"groupSet>item"`
	Architecture    string         `xml:"architecture"`
	RootDevice      string         `xml:"rootDeviceName"`
	LifeCycle       string         `xml:"instanceLifecycle,omitempty"`
	Profile         *xmlProfile    `xml:"iamInstanceProfile"`
	Volumes         []xmlBlock     `xml:"blockDeviceMapping>item"`
	Tags            []xmlTag       `xml:"tagSet>item"`
	Interfaces      []xmlInterface `xml:"networkInterfaceSet>item"`
	Metadata        xmlMetadata    `xml:"metadataOptions"`
}

type xmlProfile struct {
	ARN string `xml:"arn"`
	ID  string `xml:"id"`
}

type xmlBlock struct {
	Device string `xml:"deviceName"`
	Volume string `xml:"ebs>volumeId"`
	Status string `xml:"ebs>status"`
}

type xmlMetadata struct {
	State    string `xml:"state"`
	Tokens   string `xml:"httpTokens"`
	HopLimit int    `xml:"httpPutResponseHopLimit"`
	Endpoint string `xml:"httpEndpoint"`
	Tags     string `xml:"instanceMetadataTags"`
}

type xmlInterface struct {
	ID          string          `xml:"networkInterfaceId"`
	SubnetID    string          `xml:"subnetId"`
	VpcID       string          `xml:"vpcId"`
	Zone        string          `xml:"availabilityZone,omitempty"`
	Description string          `xml:"description"`
	MAC         string          `xml:"macAddress"`
	Status      string          `xml:"status"`
	PrivateIP   string          `xml:"privateIpAddress"`
	PrivateDNS  string          `xml:"privateDnsName"`
	SourceCheck bool            `xml:"sourceDestCheck"`
	Groups      []xmlGroup      `xml:"groupSet>item"`
	IPv4        []xmlIPv4       `xml:"privateIpAddressesSet>item"`
	IPv6        []xmlIPv6       `xml:"ipv6AddressesSet>item"`
	Prefixes4   []xmlIPv4Prefix `xml:"ipv4PrefixSet>item"`
	Prefixes6   []xmlIPv6Prefix `xml:"ipv6PrefixSet>item"`
	Tags        []xmlTag        `xml:"tagSet>item"`

	Attachment *xmlInterfaceAttachment `xml:"attachment"`
}

type xmlInterfaceAttachment struct {
	Instance string `xml:"instanceId"`
	Index    int    `xml:"deviceIndex"`
	Status   string `xml:"status"`
	ID       string `xml:"attachmentId"`
	Deleted  bool   `xml:"deleteOnTermination"`
}

// xmlIPv4 is an individual address, outside any delegated prefix.
type xmlIPv4 struct {
	Address string `xml:"privateIpAddress"`
	Name    string `xml:"privateDnsName"`
	Primary bool   `xml:"primary"`
}

type xmlIPv4Prefix struct {
	Prefix string `xml:"ipv4Prefix"`
}

type xmlIPv6Prefix struct {
	Prefix string `xml:"ipv6Prefix"`
}

type xmlIPv6 struct {
	Address string `xml:"ipv6Address"`
}

// seen returns the instance state this caller sees, which is stale under a LateEnds fault.
func (a *call) seen(i *Instance) string {
	if i.gone() && a.now().Sub(i.times.Shutdown) < delayOf(a.effects, lateEnd) {
		return "running"
	}
	return i.state
}

// describe returns the API representation of an instance. Terminated instances have no addresses.
func (a *call) describe(i *Instance) xmlInstance {
	x := xmlInstance{
		ID: i.ID, ImageID: i.ImageID, State: stateOf(a.seen(i)), KeyName: i.KeyName, Type: i.Type,
		LaunchTime: timestamp(i.LaunchTime), SourceDestCheck: i.sourceDestCheck, Architecture: architecture(i.Type),
		RootDevice: "/dev/xvda", Tags: xmlTags(a.visibleTags(i.ID, delayOf(a.effects, lateTags))),
		Metadata: xmlMetadata{"applied", "required", i.Metadata.HopLimit, "enabled", "disabled"},
	}
	x.Reason = transitionReason(i, x.State.Name)
	x.Placement.Zone, x.Placement.ZoneID, x.Placement.Tenancy = i.Zone, zoneID(i.Zone), "default"
	if i.Metadata.TokensOptional {
		x.Metadata.Tokens = "optional"
	}
	if i.Metadata.Disabled {
		x.Metadata.Endpoint = "disabled"
	}
	if i.Metadata.Tags {
		x.Metadata.Tags = "enabled"
	}
	if i.Spot {
		x.LifeCycle = "spot"
	}
	if i.Role != "" {
		x.Profile = &xmlProfile{a.arn("iam", "", "instance-profile/"+i.Role), uniqueID("AIPA", i.Role)}
	}
	for _, id := range slices.Sorted(maps.Keys(a.volumes)) {
		if v := a.volumes[id]; v.Instance == i.ID {
			x.Volumes = append(x.Volumes, xmlBlock{v.Device, v.ID, v.attachmentStatus()})
		}
	}
	if x.State.Name == "terminated" {
		return x
	}
	x.PrivateDNS, x.PrivateIP = i.PrivateDNSName(), i.PrivateIP.String()
	x.SubnetID, x.VpcID = i.SubnetID, vpcID
	x.Groups = []xmlGroup{{securityGroupID, a.opts.NodesGroup}}
	if public := a.publicIPOf(i); public.IsValid() {
		x.PublicIP = public.String()
		x.PublicDNS = "ec2-" + dashed(public) + "." + a.publicDomain()
	}
	if i.IPv6.IsValid() {
		x.IPv6 = i.IPv6.String()
	}
	x.Interfaces = []xmlInterface{a.describeInterface(i)}
	for _, n := range a.attached(i.ID) {
		x.Interfaces = append(x.Interfaces, a.describeSecond(n))
	}
	return x
}

func (a *call) describeInterface(i *Instance) xmlInterface {
	x := xmlInterface{
		ID: shortID("eni", i.ID), SubnetID: i.SubnetID, VpcID: vpcID, MAC: i.MAC, Status: "in-use", Zone: i.Zone,
		PrivateIP: i.PrivateIP.String(), PrivateDNS: i.PrivateDNSName(), SourceCheck: i.sourceDestCheck,
	}
	x.Groups = []xmlGroup{{securityGroupID, a.opts.NodesGroup}}
	x.IPv4 = append([]xmlIPv4{{x.PrivateIP, x.PrivateDNS, true}}, a.describeSecondary(x.ID)...)
	if i.IPv6.IsValid() {
		x.IPv6 = []xmlIPv6{{i.IPv6.String()}}
	}
	for _, p := range i.Prefixes {
		if p.Addr().Is4() {
			x.Prefixes4 = append(x.Prefixes4, xmlIPv4Prefix{p.String()})
		} else {
			x.Prefixes6 = append(x.Prefixes6, xmlIPv6Prefix{p.String()})
		}
	}
	x.Attachment = &xmlInterfaceAttachment{i.ID, 0, "attached", shortID("eni-attach", i.ID), true}
	return x
}

// instanceValues returns a lookup function for the non-tag filters of DescribeInstances.
func (a *call) instanceValues(x xmlInstance) func(string) ([]string, bool) {
	return func(name string) ([]string, bool) {
		v, known := map[string]string{
			"instance-id":         x.ID,
			"instance-state-name": x.State.Name,
			"instance-state-code": fmt.Sprint(x.State.Code),
			"instance-type":       x.Type,
			"instance-lifecycle":  x.LifeCycle,
			"image-id":            x.ImageID,
			"availability-zone":   x.Placement.Zone,
			"private-ip-address":  x.PrivateIP,
			"ipv6-address":        x.IPv6,
			"private-dns-name":    x.PrivateDNS,
			"ip-address":          x.PublicIP,
			"subnet-id":           x.SubnetID,
			"vpc-id":              x.VpcID,
			"network-interface.addresses.private-ip-address": x.PrivateIP,
		}[name]
		return []string{v}, known
	}
}

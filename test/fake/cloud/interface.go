package cloud

import (
	"cmp"
	"maps"
	"net/netip"
	"slices"
	"strconv"
)

// Interface is a secondary network interface. A test creates it and the agent attaches it.
type Interface struct {
	ID        string // generated if empty
	SubnetID  string // default: the first subnet
	PrivateIP netip.Addr
	Tags      map[string]string
	Instance  string // attached instance, if any
	Index     int    // device index, if attached

	subnet           *Subnet
	description      string
	attachment       string // its ID, while it is attached
	endsWithInstance bool
}

// CreateInterface creates a network interface and returns it with its ID and address set. Errors match EC2's.
func (c *Cloud) CreateInterface(n Interface) (Interface, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	subnet, err := c.subnet(n.SubnetID, "")
	if err != nil {
		return n, err
	}
	if n.PrivateIP, err = subnet.take(n.PrivateIP); err != nil {
		return n, err
	}
	n.ID, n.SubnetID, n.subnet, n.Instance, n.Index = cmp.Or(n.ID, c.id("eni")), subnet.ID, subnet, "", 0
	c.enis[n.ID] = &n
	c.tags[n.ID] = map[string]string{}
	maps.Copy(c.tags[n.ID], n.Tags)
	return n, nil
}

// Interface returns the current state of a network interface.
func (c *Cloud) Interface(id string) (Interface, bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	n, found := c.enis[id]
	if !found {
		return Interface{}, false
	}
	return *n, true
}

// attached returns an instance's secondary interfaces.
func (c *Cloud) attached(instance string) (all []*Interface) {
	for _, id := range slices.Sorted(maps.Keys(c.enis)) {
		if n := c.enis[id]; n.Instance == instance {
			all = append(all, n)
		}
	}
	return all
}

func (a *call) describeSecond(n *Interface) xmlInterface {
	x := xmlInterface{ID: n.ID, SubnetID: n.SubnetID, VpcID: vpcID, Zone: n.subnet.Zone, MAC: mac(n.PrivateIP), Status: "available",
		PrivateIP: n.PrivateIP.String(), SourceCheck: true, Tags: xmlTags(a.tags[n.ID])}
	x.Description, x.IPv4 = n.description, append([]xmlIPv4{{x.PrivateIP, "", true}}, a.describeSecondary(n.ID)...)
	if n.Instance != "" {
		x.Status, x.Attachment = "in-use", &xmlInterfaceAttachment{n.Instance, n.Index, "attached", n.attachment, n.endsWithInstance}
	}
	return x
}

func describeNetworkInterfaces(a *call) (any, error) {
	var all, found []xmlInterface
	for _, id := range a.order {
		if i := a.instances[id]; i.state != "terminated" {
			all = append(all, a.describeInterface(i))
		}
	}
	for _, id := range slices.Sorted(maps.Keys(a.enis)) {
		all = append(all, a.describeSecond(a.enis[id]))
	}
	filters, wanted := a.filters(), a.form.list("NetworkInterfaceId")
	for _, x := range all {
		accepted, err := accept(filters, a.tags[x.ID], func(name string) ([]string, bool) {
			v, known := map[string]string{
				"subnet-id": x.SubnetID, "vpc-id": x.VpcID, "mac-address": x.MAC, "availability-zone": x.Zone, "status": x.Status,
				"description":          x.Description,
				"network-interface-id": x.ID, "private-ip-address": x.PrivateIP, "addresses.private-ip-address": x.PrivateIP,
			}[name]
			if name == "attachment.instance-id" {
				known = true
				if x.Attachment != nil {
					v = x.Attachment.Instance
				}
			}
			return []string{v}, known
		})
		if err != nil {
			return nil, err
		}
		if accepted && (len(wanted) == 0 || slices.Contains(wanted, x.ID)) {
			found = append(found, x)
		}
	}
	items, next, err := ec2Page(a, found)
	return struct {
		Interfaces []xmlInterface `xml:"networkInterfaceSet>item"`
		NextToken  string         `xml:"nextToken,omitempty"`
	}{items, next}, err
}

func attachNetworkInterface(a *call) (any, error) {
	n, i := a.enis[a.form.get("NetworkInterfaceId")], a.instances[a.form.get("InstanceId")]
	index, err := strconv.Atoi(a.form.get("DeviceIndex"))
	switch {
	case err != nil:
		return nil, errorf(400, "MissingParameter", "The request must contain the parameter deviceIndex")
	case n == nil:
		return nil, notFound(a.form.get("NetworkInterfaceId"))
	case i == nil:
		return nil, notFound(a.form.get("InstanceId"))
	case n.Instance != "":
		return nil, errorf(400, "InvalidNetworkInterface.InUse", "Interface: [%s] in use.", n.ID)
	case n.subnet.Zone != i.Zone:
		return nil, errorf(400, "InvalidParameterCombination", "You may not attach a network interface to an instance if they are not in the same availability zone")
	}
	others := a.attached(i.ID)
	if index == 0 || slices.ContainsFunc(others, func(o *Interface) bool { return o.Index == index }) {
		return nil, errorf(400, "InvalidParameterValue", "Instance '%s' already has an interface attached at device index '%d'.", i.ID, index)
	}
	if t, known := instanceTypes[i.Type]; known && len(others)+2 > t.interfaces {
		return nil, errorf(400, "AttachmentLimitExceeded", "Interface count %d exceeds the limit for %s", len(others)+2, i.Type)
	}
	n.Instance, n.Index, n.attachment = i.ID, index, a.id("eni-attach")
	a.emitCards(i.ID)
	return struct {
		ID   string `xml:"attachmentId"`
		Card int    `xml:"networkCardIndex"`
	}{n.attachment, 0}, nil
}

// second returns a secondary interface's IMDS entries, keyed by path below its MAC address.
func (c *Cloud) second(n *Interface) map[string]string {
	return map[string]string{
		"device-number": strconv.Itoa(n.Index), "interface-id": n.ID, "local-ipv4s": c.addressLines(n), "mac": mac(n.PrivateIP),
		"network-card-index": "0", "subnet-id": n.SubnetID, "subnet-ipv4-cidr-block": n.subnet.CIDR.String(), "vpc-id": vpcID,
	}
}

package cloud

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"time"
)

// InstanceSpec holds the parameters of RunInstances or a launch template. The zero value is an instance in the first subnet without
// user-data, tags or a role.
type InstanceSpec struct {
	ImageID  string // default: a fake AMI id
	Type     string // default m5.large
	UserData []byte // raw, as IMDS serves it
	Tags     map[string]string
	Role     string // instance profile role; empty: no credentials in IMDS
	Spot     bool
	KeyName  string

	SubnetID  string
	Zone      string
	PrivateIP netip.Addr // default: the subnet's next free address
	PublicIP  netip.Addr // default: generated in a public subnet, otherwise none

	IPv4Prefixes, IPv6Prefixes int // Ipv4PrefixCount and Ipv6PrefixCount of the interface

	Metadata MetadataOptions
}

// MetadataOptions mirrors the RunInstances options. The zero value is what AWS recommends: IMDSv2 only, one hop, no tags.
type MetadataOptions struct {
	Disabled       bool // HttpEndpoint=disabled
	TokensOptional bool // HttpTokens=optional: IMDSv1 answers too
	HopLimit       int  // HttpPutResponseHopLimit; default 1
	Tags           bool // InstanceMetadataTags=enabled
}

// Instance is one machine of the region. The exported fields never change.
type Instance struct {
	ID         string
	ImageID    string
	Type       string
	Zone       string
	SubnetID   string
	PrivateIP  netip.Addr
	IPv6       netip.Addr // zero: none
	Prefixes   []netip.Prefix
	MAC        string
	Role       string
	Group      string // Auto Scaling group, if any
	UserData   []byte
	Spot       bool
	KeyName    string
	Metadata   MetadataOptions
	LaunchTime time.Time

	cloud *Cloud
	// cloud.mu guards the fields below.
	subnet          *Subnet
	state           string
	times           Times
	delayed         []span // the delays that have run out
	impairment      Impairment
	off             bool // no system ran when it was told to terminate
	publicIP        netip.Addr
	sourceDestCheck bool
	credentials     Credentials
	tokens          map[string]time.Time
	extra           map[string]string // metadata set by a test, by path below /latest
}

// Launch requests an instance. The subscribers hear of it once it runs. The errors are EC2's, such as InvalidParameterValue for a tag
// key that IMDS cannot serve.
func (c *Cloud) Launch(spec InstanceSpec) (*Instance, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.launch(spec, "")
}

func (c *Cloud) launch(spec InstanceSpec, group string) (*Instance, error) {
	if len(spec.UserData) > 16384 {
		return nil, errorf(400, "InvalidParameterValue", "User data is limited to 16384 bytes")
	}
	if err := checkTags(spec.Tags, spec.Metadata.Tags); err != nil {
		return nil, err
	}
	subnet, err := c.subnet(spec.SubnetID, spec.Zone)
	if err != nil {
		return nil, err
	}
	address, err := subnet.take(spec.PrivateIP)
	if err != nil {
		return nil, err
	}
	prefixes, err := subnet.takePrefixes(spec.IPv4Prefixes, spec.IPv6Prefixes)
	if err != nil {
		subnet.free(address)
		return nil, err
	}
	if spec.Type == "" {
		spec.Type = "m5.large"
	}
	if spec.ImageID == "" {
		spec.ImageID = "ami-0123456789abcdef0"
	}
	if spec.Metadata.HopLimit == 0 {
		spec.Metadata.HopLimit = 1
	}
	i := &Instance{
		ID: c.id("i"), ImageID: spec.ImageID, Type: spec.Type, Zone: subnet.Zone, SubnetID: subnet.ID,
		PrivateIP: address, IPv6: subnet.address6(address), Prefixes: prefixes, MAC: mac(address), Role: spec.Role, Group: group,
		UserData: slices.Clone(spec.UserData), Spot: spec.Spot, KeyName: spec.KeyName, Metadata: spec.Metadata,
		LaunchTime: c.now(), cloud: c, subnet: subnet, state: "pending", times: Times{Requested: c.now()}, publicIP: spec.PublicIP,
		sourceDestCheck: true, tokens: map[string]time.Time{}, extra: map[string]string{},
	}
	if subnet.Public && !i.publicIP.IsValid() {
		i.publicIP = c.publicAddress()
	}
	c.instances[i.ID] = i
	c.order = append(c.order, i.ID)
	c.tags[i.ID] = maps.Clone(spec.Tags)
	if c.tags[i.ID] == nil {
		c.tags[i.ID] = map[string]string{}
	}
	c.tags[i.primary().ID] = map[string]string{}
	if group != "" {
		c.tags[i.ID]["aws:autoscaling:groupName"] = group
	}
	c.advance(i)
	return i, nil
}

// publicAddress returns a random address in 203.0.0.0/16.
func (c *Cloud) publicAddress() netip.Addr {
	return netip.AddrFrom4([4]byte{203, 0, byte(c.rand.IntN(256)), byte(1 + c.rand.IntN(254))})
}

// Terminate terminates an instance as the console would, without waiting for lifecycle hooks. Its group replaces it. Unknown or already
// terminated instances are ignored.
func (c *Cloud) Terminate(id string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if i, ok := c.instances[id]; ok {
		c.terminate(i)
		c.tick()
	}
}

func (c *Cloud) terminate(i *Instance) {
	if i.gone() {
		return
	}
	i.off = i.state == "stopped" || i.state == "pending"
	i.state, i.times.Shutdown = "shutting-down", c.now()
	c.advance(i)
	i.subnet.free(i.PrivateIP, i.Prefixes...)
	for _, a := range c.addresses {
		if a.Instance == i.ID {
			a.Instance, a.AssociationID = "", ""
		}
	}
	c.releaseInterfaces(i)
	c.emitTerminate(i)
}

// Forget drops a terminated instance, as EC2 does after an hour. Lookups then return InvalidInstanceID.NotFound.
func (c *Cloud) Forget(id string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if i, ok := c.instances[id]; ok && i.gone() {
		c.forget(id)
	}
}

func (c *Cloud) forget(id string) {
	delete(c.instances, id)
	delete(c.tags, id)
	c.order = slices.DeleteFunc(c.order, func(o string) bool { return o == id })
}

// Instance finds an instance, dead ones included, or returns nil.
func (c *Cloud) Instance(id string) *Instance {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.instances[id]
}

// Instances lists all instances that EC2 still describes, in the order of their launch.
func (c *Cloud) Instances() []*Instance {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.tick()
	all := make([]*Instance, 0, len(c.order))
	for _, id := range c.order {
		all = append(all, c.instances[id])
	}
	return all
}

// State returns the EC2 state: pending, running, stopping, stopped, shutting-down or terminated.
func (i *Instance) State() string {
	i.cloud.mu.Lock()
	defer i.cloud.mu.Unlock()
	i.cloud.tick()
	return i.state
}

// PublicIP returns the Elastic or auto-assigned public address, or zero if there is none.
func (i *Instance) PublicIP() netip.Addr {
	i.cloud.mu.Lock()
	defer i.cloud.mu.Unlock()
	return i.cloud.publicIPOf(i)
}

// SourceDestCheck is on until ModifyInstanceAttribute turns it off.
func (i *Instance) SourceDestCheck() bool {
	i.cloud.mu.Lock()
	defer i.cloud.mu.Unlock()
	return i.sourceDestCheck
}

// Tags returns a copy of the instance's tags.
func (i *Instance) Tags() map[string]string {
	i.cloud.mu.Lock()
	defer i.cloud.mu.Unlock()
	return maps.Clone(i.cloud.tags[i.ID])
}

// PrivateDNSName returns a name such as ip-10-20-0-4.cn-north-1.compute.internal.
func (i *Instance) PrivateDNSName() string {
	return fmt.Sprintf("ip-%s.%s", dashed(i.PrivateIP), internalDomain(i.cloud.opts.Region))
}

func (i *Instance) alive() bool { return i.state == "running" }

// gone reports whether the instance is shutting down or terminated.
func (i *Instance) gone() bool { return i.state == "shutting-down" || i.state == "terminated" }

func dashed(a netip.Addr) string { return strings.ReplaceAll(a.String(), ".", "-") }

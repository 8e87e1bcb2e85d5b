package facts

import (
	"encoding/json"
	"fmt"
	"net/netip"
	"slices"
	"strings"
)

// instanceBuilder collects an Instance while its keys are read concurrently.
type instanceBuilder struct {
	Instance
	subnet4, subnet6, vpc4, vpc6, prefix4, prefix6 []netip.Prefix
}

// instanceKey is one IMDS key. No two keys write the same field, so they can be read concurrently.
type instanceKey struct {
	name     string
	required bool
	parse    func(string) error
}

func (r *instanceBuilder) keys() []instanceKey {
	primary := "meta-data/network/interfaces/macs/" + r.MAC + "/"
	return []instanceKey{
		{"meta-data/services/partition", true, firstLine(&r.Partition)},
		{"meta-data/services/domain", true, firstLine(&r.DNSSuffix)},
		{"meta-data/placement/availability-zone-id", false, firstLine(&r.ZoneID)},
		{"meta-data/instance-life-cycle", false, firstLine(&r.Lifecycle)},
		{"meta-data/autoscaling/target-lifecycle-state", false, firstLine(&r.TargetLifecycleState)},
		{primary + "subnet-id", false, firstLine(&r.SubnetID)},
		{primary + "vpc-id", false, firstLine(&r.VPCID)},
		{"meta-data/hostname", false, func(s string) error { r.ResourceName = isResourceName(s, r.ID); return nil }},
		{"meta-data/public-ipv4", false, address(&r.PublicIPv4)},
		{primary + "ipv6s", false, address(&r.IPv6)},
		{"meta-data/iam/security-credentials/", false, firstLine(&r.RoleName)},
		{"meta-data/iam/info", false, func(s string) (err error) { r.ProfileARN, err = parseProfile(s); return err }},
		{primary + "subnet-ipv4-cidr-block", false, prefixes(&r.subnet4)},
		{primary + "subnet-ipv6-cidr-blocks", false, prefixes(&r.subnet6)},
		{primary + "vpc-ipv4-cidr-blocks", false, prefixes(&r.vpc4)},
		{primary + "vpc-ipv6-cidr-blocks", false, prefixes(&r.vpc6)},
		{primary + "ipv4-prefix", false, prefixes(&r.prefix4)},
		{primary + "ipv6-prefix", false, prefixes(&r.prefix6)},
	}
}

// firstLine returns a parser that stores the first line. IMDS lists the primary value first.
func firstLine(into *string) func(string) error {
	return func(text string) error { *into, _, _ = strings.Cut(text, "\n"); return nil }
}

func address(into *netip.Addr) func(string) error {
	return func(text string) (err error) {
		first, _, _ := strings.Cut(text, "\n")
		*into, err = netip.ParseAddr(first)
		return err
	}
}

func prefixes(into *[]netip.Prefix) func(string) error {
	return func(text string) error {
		for field := range strings.FieldsSeq(text) {
			p, err := netip.ParsePrefix(field)
			if err != nil {
				return err
			}
			*into = append(*into, p)
		}
		return nil
	}
}

// instance fills in the fields that combine several keys.
func (r *instanceBuilder) instance() Instance {
	i := r.Instance
	i.SubnetCIDRs = slices.Concat(r.subnet4, r.subnet6)
	i.VPCCIDRs = slices.Concat(r.vpc4, r.vpc6)
	i.Prefixes = slices.Concat(r.prefix4, r.prefix6)
	i.PrivateDNSName = PrivateDNSName(i.ID, i.Region, i.PrivateIPv4, i.ResourceName)
	return i
}

// parseDocument reads the instance identity document.
func parseDocument(text string) (Instance, error) {
	var d struct {
		InstanceID       string `json:"instanceId"`
		InstanceType     string `json:"instanceType"`
		ImageID          string `json:"imageId"`
		AccountID        string `json:"accountId"`
		Region           string `json:"region"`
		AvailabilityZone string `json:"availabilityZone"`
		PrivateIP        string `json:"privateIp"`
	}
	if err := json.Unmarshal([]byte(text), &d); err != nil {
		return Instance{}, fmt.Errorf("imds: identity document: %w", err)
	}
	i := Instance{
		ID: d.InstanceID, Type: d.InstanceType, ImageID: d.ImageID, AccountID: d.AccountID, Region: d.Region,
		Zone: d.AvailabilityZone,
	}
	for name, value := range map[string]string{"instanceId": i.ID, "region": i.Region, "availabilityZone": i.Zone} {
		if value == "" {
			return Instance{}, fmt.Errorf("imds: identity document: no %s", name)
		}
	}
	if d.PrivateIP != "" { // an IPv6-only instance has none
		var err error
		if i.PrivateIPv4, err = netip.ParseAddr(d.PrivateIP); err != nil {
			return Instance{}, fmt.Errorf("imds: identity document: privateIp: %w", err)
		}
	}
	return i, nil
}

func parseProfile(text string) (string, error) {
	var info struct{ InstanceProfileArn string }
	if err := json.Unmarshal([]byte(text), &info); err != nil {
		return "", err
	}
	return info.InstanceProfileArn, nil
}

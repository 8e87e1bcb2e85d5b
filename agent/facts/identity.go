package facts

import (
	"fmt"
	"net/netip"
	"strings"
)

// ProviderID returns the Kubernetes provider ID, aws:///<zone>/<instance-id>, or "" outside EC2.
func (i Instance) ProviderID() string {
	if i.ID == "" || i.Zone == "" {
		return ""
	}
	return "aws:///" + i.Zone + "/" + i.ID
}

// NodeName returns the name of the Kubernetes Node. kind is config.Node.Name: "instance-id" (default) or "private-dns-name". Both
// names can be derived from the instance alone, so a certificate can be checked against them.
func (i Instance) NodeName(kind string) (string, error) {
	switch kind {
	case "", "instance-id":
		if i.ID == "" {
			return "", fmt.Errorf("node name: no instance id is known")
		}
		return i.ID, nil
	case "private-dns-name":
		if i.PrivateDNSName == "" {
			return "", fmt.Errorf("node name: no private DNS name is known; set `node.name: instance-id`")
		}
		return i.PrivateDNSName, nil
	}
	return "", fmt.Errorf("node name: %q is neither instance-id nor private-dns-name", kind)
}

// NodeIPs returns the addresses that the kubelet registers, primary first. family is config.Node.IPFamily: "ipv4" (default), "ipv6" or
// "dual", which puts IPv4 first.
func (i Instance) NodeIPs(family string) ([]netip.Addr, error) {
	var want []netip.Addr
	switch family {
	case "", "ipv4":
		want = []netip.Addr{i.PrivateIPv4}
	case "ipv6":
		want = []netip.Addr{i.IPv6}
	case "dual":
		want = []netip.Addr{i.PrivateIPv4, i.IPv6}
	default:
		return nil, fmt.Errorf("node IP: %q is not one of ipv4, ipv6, dual", family)
	}
	for n, a := range want {
		if !a.IsValid() {
			kind := "IPv4"
			if family == "ipv6" || n == 1 {
				kind = "IPv6"
			}
			return nil, fmt.Errorf("node IP: the instance has no %s address; give its subnet one, or set node.ipFamily", kind)
		}
	}
	return want, nil
}

// PrivateDNSName returns EC2's PrivateDnsName, which the cloud provider uses to look up instances. It is computed because IMDS' hostname
// and local-hostname use the domain of the VPC's DHCP options (kOps #13358), and DescribeInstances reports it only for running instances
// in VPCs with DNS hostnames. resource selects the hostname type "resource name", the only type for instances without IPv4.
func PrivateDNSName(id, region string, primary netip.Addr, resource bool) string {
	domain := region + ".compute.internal"
	if region == "us-east-1" { // only the oldest region uses this domain
		domain = "ec2.internal"
	}
	switch {
	case region == "":
		return ""
	case resource, !primary.Is4():
		return id + "." + domain
	}
	return "ip-" + strings.ReplaceAll(primary.String(), ".", "-") + "." + domain
}

// isResourceName reports whether the instance's hostname type is "resource name". IMDS does not expose the type, but in any domain the
// first label of the hostname is either the instance ID or derived from the address.
func isResourceName(hostname, id string) bool {
	label, _, _ := strings.Cut(hostname, ".")
	return id != "" && label == id
}

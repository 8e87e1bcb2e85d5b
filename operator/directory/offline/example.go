package offline

import (
	"net/netip"
	"strings"

	"rekindle/agent/config"
	"rekindle/agent/facts"
)

// Example returns facts that every role renders with. `rekindle check` uses them by default.
func Example() facts.Facts {
	return facts.Facts{
		Instance: facts.Instance{
			ID: facts.ExampleID, Type: "m6i.large", ImageID: "ami-0123456789abcdef0", AccountID: "123456789012",
			Region: "cn-north-1", Zone: "cn-north-1a", ZoneID: "cnn1-az1", Partition: "aws-cn", DNSSuffix: "amazonaws.com.cn",
			PrivateDNSName: "ip-10-0-1-20.cn-north-1.compute.internal", PrivateIPv4: netip.MustParseAddr("10.0.1.20"),
			IPv6: netip.MustParseAddr("2400:7fc0:1::20"), MAC: "0a:00:00:00:00:01",
			SubnetCIDRs: []netip.Prefix{netip.MustParsePrefix("10.0.1.0/24")}, // no VPC CIDRs, so no overlaps are reported
			Lifecycle:   "on-demand", TargetLifecycleState: "InService",
		},
		Machine: facts.Machine{
			Hostname: "ip-10-0-1-20", Kernel: "6.12.0", Arch: "amd64", CPUs: 2, MemoryBytes: 8 << 30, StorageBytes: 40 << 30, CgroupV2: true,
			Interfaces: []facts.Interface{{Name: "ens5", MAC: "0a:00:00:00:00:01", MTU: 9001, Up: true,
				Addresses: []netip.Prefix{netip.MustParsePrefix("10.0.1.20/24")}}},
			DefaultRoute: &facts.Route{Interface: "ens5", Gateway: netip.MustParseAddr("10.0.1.1"), MTU: 9001},
			ResolvConf:   "/etc/resolv.conf",
			ENI:          &facts.ENILimits{Interfaces: 3, IPv4PerInterface: 10},
		},
	}
}

// withPrefixes gives the example node the prefixes that the network mode vpc needs. A real node's facts stay as they are.
func withPrefixes(f facts.Facts, c *config.Config) facts.Facts {
	if c.Network.Mode == facts.ModeVPC && f.Instance.ID == facts.ExampleID && len(f.Instance.Prefixes) == 0 {
		f.Instance.Prefixes = []netip.Prefix{netip.MustParsePrefix("10.0.1.32/28"), netip.MustParsePrefix("2400:7fc0:1:0:1::/80")}
	}
	return f
}

// InRegion returns the facts of a node in another region. An isolated region gets the commercial partition's domain.
func InRegion(f facts.Facts, region string) facts.Facts {
	i := &f.Instance
	i.PrivateDNSName = strings.Replace(i.PrivateDNSName, i.Region, region, 1)
	i.Region, i.Zone, i.Partition = region, region+"a", facts.PartitionOf(region)
	i.DNSSuffix = "amazonaws.com"
	if i.Partition == "aws-cn" {
		i.DNSSuffix += ".cn"
	}
	return f
}

// fillExampleValues fills in what another layer would give, so that the roles render.
func fillExampleValues(cfg *config.Config) {
	if cfg.Cluster == "" {
		cfg.Cluster = "example"
	}
	if cfg.Kubernetes.Version == "" {
		cfg.Kubernetes.Version = config.ExampleVersion
	}
	if len(cfg.Join.IAMRoles) == 0 {
		cfg.Join.IAMRoles = []string{"example"}
	}
}

package facts

import (
	_ "embed"
	"fmt"
	"net/netip"
	"strings"
)

//go:generate go run ./internal/enigen github.com/aws/amazon-vpc-cni-k8s@v1.23.2 eni.txt

// The table of the Amazon VPC CNI plugin: "m5.large 3 10" per line, sorted.
//
//go:embed eni.txt
var eniTable string

// MaxPodsUnknown is the pod limit for instance types missing from the table. It is the Kubernetes default.
const MaxPodsUnknown = 110

// LimitsOf returns the ENI limits of an instance type, or nil if the type is unknown.
func LimitsOf(instanceType string) *ENILimits {
	var limits ENILimits
	_, rest, _ := strings.Cut(eniTable, "\n"+instanceType+" ")
	if _, err := fmt.Sscanf(rest, "%d %d", &limits.Interfaces, &limits.IPv4PerInterface); err != nil {
		return nil
	}
	return &limits
}

// MaxPods returns how many pods the Amazon VPC CNI plugin has addresses for. Each interface keeps one address for itself, and two
// host-network pods need none. The result is capped at the kubelet's tested limits: 110 below 30 CPUs, otherwise 250.
// If limits is nil it returns MaxPodsUnknown and false, and the caller warns.
func MaxPods(limits *ENILimits, cpus int) (pods int, known bool) {
	if limits == nil {
		return MaxPodsUnknown, false
	}
	return max(1, min(limits.Interfaces*(limits.IPv4PerInterface-1)+2, maxPodsCap(cpus))), true
}

// MaxPrefixPods returns how many pods fit into the prefixes. The host-local plugin reserves three addresses of each IPv4 network: the
// network address, the gateway and the last one. kube-proxy uses the host network and needs none. The result is capped as in MaxPods.
func MaxPrefixPods(prefixes []netip.Prefix, cpus int) int {
	ipv4, ipv6 := 0, 0
	for _, p := range prefixes {
		if host := p.Addr().BitLen() - p.Bits(); host > 10 {
			ipv6 = maxPodsCap(cpus) // more addresses than any node needs
		} else if p.Addr().Is4() {
			ipv4 += 1<<host - 3
		} else {
			ipv6 += 1<<host - 2
		}
	}
	addresses := max(ipv4, ipv6)
	if ipv4 > 0 && ipv6 > 0 { // each pod needs one address of each family
		addresses = min(ipv4, ipv6)
	}
	return max(1, min(addresses+1, maxPodsCap(cpus)))
}

func maxPodsCap(cpus int) int {
	if cpus >= 30 {
		return 250
	}
	return 110
}

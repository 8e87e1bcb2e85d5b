package config

import (
	"net/netip"
	"time"
)

// pauseImage is appended to the image repository when no sandbox image is given.
const pauseImage = "pause:3.10.1"

// Default returns the lowest layer. Load fills in defaults that depend on other fields: see derive.
func Default() *Config {
	return &Config{
		Assets: Assets{Parallel: 16, ReadTimeout: 15 * time.Second},
		Kubernetes: Kubernetes{
			ClusterDomain:   "cluster.local",
			ImageRepository: "registry.k8s.io",
			DNS:             DNS{Replicas: 2},
		},
		Node: Node{Name: "instance-id", IPFamily: "ipv4"},
		Etcd: Etcd{
			Clusters: []string{"main"},
			Version:  "3.6.16",
			RunAs:    "pod",
			// etcd's suggested maximum. A full quota stops the cluster, and the default of 2 GiB can fill up before anyone notices.
			QuotaBytes: 8 << 30,
			Backup: EtcdBackup{
				Interval: 15 * time.Minute,
				Deltas:   2 * time.Second,
				Drill:    24 * time.Hour,
				Keep:     EtcdKeep{All: time.Hour, Hourly: 7 * 24 * time.Hour, Daily: 90 * 24 * time.Hour},
				SpoolDir: "/var/lib/rekindle/spool",
			},
		},
		PKI:       PKI{KeyAlgorithm: "ECDSA-P256", Life: certificateLifetime, AuthorityLife: caLifetime},
		Network:   Network{Mode: "auto"},
		Discovery: Discovery{Mode: "auto", Gossip: Gossip{Port: 3987, Members: "all"}},
		APIProxy:  APIProxy{Mode: "auto"},

		Join:      Join{Port: 3988, Roles: []string{"minion", "loadbalancer"}},
		Metrics:   Metrics{Listen: "127.0.0.1:3989"},
		Rollout:   Rollout{Mode: "auto", WavePercent: 10, Soak: 20 * time.Second},
		Lifecycle: Lifecycle{Drain: 10 * time.Minute},
		Health:    Health{Mode: HealthRepair, ReplaceAfter: 15 * time.Minute},
		Timeouts: Timeouts{
			Metadata: 5 * time.Minute,
			Role:     10 * time.Minute,
			Network:  2 * time.Minute,
			Assets:   20 * time.Minute,
			Etcd:     30 * time.Minute,
			Join:     15 * time.Minute,
			Turn:     30 * time.Minute,
			Unit:     5 * time.Minute,
			Resync:   10 * time.Minute,
		},
	}
}

// derive fills in unset fields whose defaults depend on other fields.
func (c *Config) derive() {
	k := &c.Kubernetes
	// Use carrier-grade NAT space: VPCs rarely use it, but may use any of the private ranges.
	if len(k.ServiceCIDRs) == 0 {
		k.ServiceCIDRs = c.networks("100.64.0.0/13", "fd00:64::/108")
	}
	if len(k.PodCIDRs) == 0 {
		k.PodCIDRs = c.networks("100.96.0.0/11", "fd00:96::/48")
	}
	if len(k.ClusterDNS) == 0 {
		for _, text := range k.ServiceCIDRs {
			if network, err := netip.ParsePrefix(text); err == nil {
				k.ClusterDNS = append(k.ClusterDNS, tenthAddress(network).String())
			}
		}
	}
	// Either setting implies a third-party CNI plugin.
	if c.Network.Mode == "auto" && (c.Node.ENIPods || k.Proxy.Disabled) {
		c.Network.Mode = "none"
	}
	if c.Containerd.SandboxImage == "" && k.ImageRepository != "" {
		c.Containerd.SandboxImage = k.ImageRepository + "/" + pauseImage
	}
}

// networks returns the networks that match the node's IP families.
func (c *Config) networks(ipv4, ipv6 string) []string {
	switch c.Node.IPFamily {
	case "ipv4":
		return []string{ipv4}
	case "ipv6":
		return []string{ipv6}
	}
	return []string{ipv4, ipv6}
}

// tenthAddress returns the network's base address plus ten. Replacing the last octet with 10 would be wrong for networks that do not
// start at zero.
func tenthAddress(network netip.Prefix) netip.Addr {
	address := network.Masked().Addr()
	for range 10 {
		address = address.Next()
	}
	return address
}

// APIURL returns the API server URL that nodes use: kubernetes.apiEndpoint, or a default derived from the cluster name.
func (c *Config) APIURL() string {
	if c.Kubernetes.APIEndpoint != "" {
		return c.Kubernetes.APIEndpoint
	}
	return "https://api.internal." + c.Cluster + ":6443"
}

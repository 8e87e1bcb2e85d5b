// Package podnet builds a node's pod network from the standard CNI plugins. It manages a CNI configuration, an nftables table, and the
// store record that says whether the cluster uses this network or its own.
package podnet

import (
	"encoding/json"
	"fmt"
	"net/netip"
)

// ConfigPath is the CNI configuration that the agent writes. containerd uses the first file of its directory, by name.
const ConfigPath = "/etc/cni/net.d/10-rekindle.conflist"

// name is the CNI network name, by which the agent recognises its own file.
const name = "rekindle"

// allocations is where host-local records allocated addresses. It is in /run because no pod survives a reboot, so no allocation should.
const allocations = "/run/cni-ipam"

// Network describes a node's pod network.
type Network struct {
	Node string         // the node's name, to detect a file from another machine's disk
	Pods []netip.Prefix // pod networks, in one or both IP families
	MTU  int            // 0: the kernel's default
}

// conflist is the subset of a CNI network configuration list that the agent uses, as defined by CNI 1.0.0 and the ptp, host-local and
// portmap plugins.
type conflist struct {
	Version string   `json:"cniVersion"`
	Name    string   `json:"name"`
	Node    string   `json:"rekindleNode"` // CNI leaves unknown keys alone
	Plugins []plugin `json:"plugins"`
}

type plugin struct {
	Type         string          `json:"type"`
	MTU          int             `json:"mtu,omitempty"`
	IPAM         *ipam           `json:"ipam,omitempty"`
	Capabilities map[string]bool `json:"capabilities,omitempty"`
}

type ipam struct {
	Type    string     `json:"type"`
	DataDir string     `json:"dataDir"`
	Ranges  [][]subnet `json:"ranges"` // a pod gets one address of each set
	Routes  []route    `json:"routes"`
}

type subnet struct {
	Subnet netip.Prefix `json:"subnet"`
}

type route struct {
	Dst netip.Prefix `json:"dst"`
}

// Config returns the network's CNI configuration. Each pod gets its own veth pair (ptp). kube-proxy and the agent's table recognise pod
// traffic by the "veth" prefix of the host end.
func (n Network) Config() ([]byte, error) {
	addresses := &ipam{Type: "host-local", DataDir: allocations}
	for _, defaultRoute := range []netip.Prefix{netip.MustParsePrefix("0.0.0.0/0"), netip.MustParsePrefix("::/0")} {
		var set []subnet
		for _, p := range n.Pods {
			if p.Addr().BitLen() == defaultRoute.Addr().BitLen() {
				set = append(set, subnet{p.Masked()})
			}
		}
		if len(set) > 0 {
			addresses.Ranges = append(addresses.Ranges, set)
			addresses.Routes = append(addresses.Routes, route{defaultRoute})
		}
	}
	if len(addresses.Ranges) == 0 {
		return nil, fmt.Errorf("pod network: node %s has no network for its pods", n.Node)
	}
	data, err := json.MarshalIndent(conflist{Version: "1.0.0", Name: name, Node: n.Node, Plugins: []plugin{
		{Type: "ptp", MTU: n.MTU, IPAM: addresses},
		{Type: "portmap", Capabilities: map[string]bool{"portMappings": true}},
	}}, "", "  ")
	return append(data, '\n'), err
}

// Parse parses the output of Config. own is false if the agent did not write the file.
func Parse(data []byte) (n Network, own bool) {
	var c conflist
	if json.Unmarshal(data, &c) != nil || c.Name != name || len(c.Plugins) == 0 || c.Plugins[0].IPAM == nil {
		return n, false
	}
	n.Node, n.MTU = c.Node, c.Plugins[0].MTU
	for _, set := range c.Plugins[0].IPAM.Ranges {
		for _, s := range set {
			n.Pods = append(n.Pods, s.Subnet)
		}
	}
	return n, c.Node != ""
}

// withChained returns config with the plugins that others have appended to the old file, as Istio's CNI does.
func withChained(config, old []byte) ([]byte, error) {
	type list struct {
		conflist
		Plugins []json.RawMessage `json:"plugins"`
	}
	var next, was list
	if err := json.Unmarshal(config, &next); err != nil {
		return nil, err
	}
	if json.Unmarshal(old, &was) != nil || len(was.Plugins) <= len(next.Plugins) {
		return config, nil //nolint:nilerr // there is no old file, or nothing to keep
	}

	next.Plugins = append(next.Plugins, was.Plugins[len(next.Plugins):]...)
	data, err := json.MarshalIndent(next, "", "  ")
	return append(data, '\n'), err
}

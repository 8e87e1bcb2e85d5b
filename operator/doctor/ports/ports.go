// Package ports lists the traffic between a cluster's nodes. The Terraform module's security groups, `rekindle doctor` and the table in
// docs/reference/ports.md follow it.
//
// To add a port, add it to Between and run `make golden`.
package ports

import (
	"net/url"
	"slices"
	"strconv"
	"strings"

	"rekindle/agent/config"
)

// Nodes names some of a cluster's nodes.
type Nodes string

// The kinds of nodes. Nodes of the role etcd count as masters.
const (
	All     Nodes = "nodes"
	Masters Nodes = "masters"
)

// Port is one kind of traffic.
type Port struct {
	Name     string `json:"name"`
	From     Nodes  `json:"from"`
	To       Nodes  `json:"to"`
	Protocol string `json:"protocol"` // tcp or udp
	Number   int    `json:"number"`
	For      string `json:"for"` // only characters that a security group's rule accepts
}

// Between returns the ports of a cluster with this configuration, also those of features that it does not use.
func Between(c *config.Config) []Port {
	return []Port{
		{Name: "gossip-tcp", From: All, To: All, Protocol: "tcp", Number: c.Discovery.Gossip.Port, For: "gossip"},
		{Name: "gossip-udp", From: All, To: All, Protocol: "udp", Number: c.Discovery.Gossip.Port, For: "gossip"},
		{Name: "overlay", From: All, To: All, Protocol: "udp", Number: 3989, For: "the overlay network"},
		{Name: "kubelet", From: All, To: All, Protocol: "tcp", Number: 10250, For: "kubelets"},
		{Name: "api", From: All, To: Masters, Protocol: "tcp", Number: apiPort(c), For: "the API servers"},
		{Name: "join", From: All, To: Masters, Protocol: "tcp", Number: c.Join.Port, For: "certificates of joining nodes"},
		{Name: "etcd-main-clients", From: Masters, To: Masters, Protocol: "tcp", Number: 2379, For: "clients of etcd main"},
		{Name: "etcd-main-peers", From: Masters, To: Masters, Protocol: "tcp", Number: 2380, For: "peers of etcd main"},
		{Name: "etcd-events-clients", From: Masters, To: Masters, Protocol: "tcp", Number: 2381, For: "clients of etcd events"},
		{Name: "etcd-events-peers", From: Masters, To: Masters, Protocol: "tcp", Number: 2382, For: "peers of etcd events"},
	}
}

// UsedBy reports whether a cluster with this configuration may have such traffic.
func (p Port) UsedBy(c *config.Config) bool {
	switch {
	case strings.HasPrefix(p.Name, "etcd-events"):
		return slices.Contains(c.Etcd.Clusters, "events")
	case strings.HasPrefix(p.Name, "gossip"):
		return c.Discovery.Mode != "route53"
	case p.Name == "overlay":
		return c.Network.Mode == "auto" || c.Network.Mode == "overlay"
	}
	return true
}

func apiPort(c *config.Config) int {
	endpoint, err := url.Parse(c.APIURL())
	if err != nil || endpoint.Port() == "" {
		return 443
	}
	port, _ := strconv.Atoi(endpoint.Port()) // Parse accepts only digits
	return port
}

package node

import (
	"context"
	"net"
	"net/netip"

	"rekindle/agent/kube"
	"rekindle/agent/node/peer"
)

// API says how a node reaches the API servers. It is among the settings of every service that has a client.
type API struct {
	URL   string         // the cluster's endpoint
	Own   string         // the URL of this node's API server, or ""
	Name  string         // the host name that leads to the proxy
	Proxy netip.AddrPort // invalid if the node has no proxy
}

// API returns how the node reaches the API servers.
func (n *Node) API() API {
	api := API{URL: n.Config.APIURL(), Name: peer.APIName(n.Config.Cluster)}
	api.Own, _ = OwnServer(n.Want)
	api.Proxy, _ = n.Proxied()
	return api
}

// Client returns an API client for one of this node's kubeconfigs.
func (b *Base) Client(api API, kubeconfig string) (*kube.Client, error) {
	return b.ClientOf(api, kubeconfig, "")
}

// ClientOf is like Client, but overrides the kubeconfig's server URL.
func (b *Base) ClientOf(api API, kubeconfig, server string) (*kube.Client, error) {
	o := kube.Options{Root: b.Host.Root(), Kubeconfig: kubeconfig, Server: server, UserAgent: "rekindle/" + b.Version}
	if api.Proxy.IsValid() && b.Host.Simulated() { // the resolver does not read a simulated node's hosts file
		o.Dial = func(ctx context.Context, network, address string) (net.Conn, error) {
			if host, _, err := net.SplitHostPort(address); err == nil && host == api.Name {
				address = api.Proxy.String()
			}
			return new(net.Dialer).DialContext(ctx, network, address)
		}
	}
	return kube.Open(o)
}

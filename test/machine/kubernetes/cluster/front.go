package cluster

import (
	"errors"
	"net"
	"net/netip"
	"time"

	"rekindle/agent/node"
	"rekindle/test/machine/region"
)

// Balance chooses the machines behind the API's load balancer. Connections that are open stay.
func (c *Cluster) Balance(isTarget func(*region.Machine) bool) { c.targets.Store(&isTarget) }

// Front returns the address and port of the API's load balancer.
func (c *Cluster) Front() string { return c.front.Address() }

// openFront simulates a load balancer for the API servers: one address that forwards to any master whose API server is ready.
func (c *Cluster) openFront() (*forwarder, error) {
	address, port := c.Net.Gateway(), uint16(c.APIPort)
	if port == 443 { // the gateway serves AWS's APIs there
		address = region.SpareAddress
	}
	return forward(netip.AddrPortFrom(address, port), func() (net.Conn, error) {
		err := errors.New("no master")
		for _, m := range c.Machines() {
			if !(*c.targets.Load())(m) {
				continue
			}
			at := netip.AddrPortFrom(m.PrivateIP, port).String()
			if err = ready("https://" + at + node.Readyz); err != nil {
				continue
			}
			var server net.Conn
			if server, err = net.DialTimeout("tcp", at, time.Second); err == nil {
				return server, nil
			}
		}
		return nil, err
	})
}

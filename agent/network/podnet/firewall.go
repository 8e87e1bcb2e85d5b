//go:build linux

package podnet

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"

	"rekindle/agent/host/nft"
)

// The interfaces that carry pod traffic: one ptp interface per pod, and the overlay device.
const (
	podInterfaces    = "veth" // name prefix
	overlayInterface = "vxlan.rekindle"
)

// loopback is the exact name of the interface at which a node's own traffic arrives.
const loopback = "lo\x00"

// metadata are the addresses of the instance metadata service.
var metadata = []netip.Prefix{netip.MustParsePrefix("169.254.169.254/32"), netip.MustParsePrefix("fd00:ec2::254/128")}

// Firewall describes the rules for pod traffic that leaves the node.
type Firewall struct {
	Pods     []netip.Prefix // the networks of the node's pods; none if another CNI plugin masquerades them
	Direct   []netip.Prefix // non-pod destinations that are exempt from masquerading
	Metadata bool           // pods may reach the instance metadata service
}

// table belongs to the agent. It coexists with kube-proxy's tables, because each packet traverses all tables.
var table = &nftables.Table{Name: "rekindle", Family: nftables.TableFamilyINet}

// Protect installs the firewall in this thread's network namespace.
func (f Firewall) Protect() error {
	c, err := nftables.New()
	if err != nil {
		return fmt.Errorf("nftables: %w", err)
	}
	_, err = f.Ensure(c)
	return err
}

// Ensure replaces the table atomically, unless it is already up to date. A firewall without rules has no table.
func (f Firewall) Ensure(c *nftables.Conn) (changed bool, err error) {
	want := f.chains()
	if nft.UpToDate(c, table, want) {
		return false, nil
	}
	if len(want) == 0 {
		return true, Remove(c)
	}

	nft.ClearTable(c, table)
	nft.AddChains(c, want)
	if err := c.Flush(); err != nil {
		return false, fmt.Errorf("nftables: table %s: %w", table.Name, err)
	}
	return true, nil
}

// Remove removes the table.
func Remove(c *nftables.Conn) error {
	tables, err := c.ListTablesOfFamily(table.Family)
	if err != nil {
		return fmt.Errorf("nftables: %w", err)
	}
	if !slices.ContainsFunc(tables, func(t *nftables.Table) bool { return t.Name == table.Name }) {
		return nil
	}
	c.DelTable(table)
	if err := c.Flush(); err != nil && !errors.Is(err, unix.ENOENT) {
		return fmt.Errorf("nftables: table %s: %w", table.Name, err)
	}
	return nil
}

func (f Firewall) chains() (all []nft.Chain) {
	if len(f.Pods) > 0 {
		all = append(all, f.masquerade())
	}
	if f.Metadata {
		return all
	}
	// Packets for the metadata service are normally forwarded, but may be delivered locally where EC2 is simulated.
	return append(all, blockMetadata("metadata", nftables.ChainHookForward), blockMetadata("metadata-here", nftables.ChainHookInput))
}

func (f Firewall) masquerade() nft.Chain {
	c := nft.Chain{Chain: nftables.Chain{Name: "masquerade", Table: table, Type: nftables.ChainTypeNAT,
		Hooknum: nftables.ChainHookPostrouting, Priority: nftables.ChainPriorityNATSource}}
	c.Add("to pods of other nodes: as it is", nft.Device(expr.MetaKeyOIFNAME, overlayInterface+"\x00"), nft.Verdict(expr.VerdictAccept))
	c.Add("to pods of this node: as it is", nft.Device(expr.MetaKeyOIFNAME, podInterfaces), nft.Verdict(expr.VerdictAccept))
	for _, p := range f.Direct {
		c.Add("to "+p.String()+": as it is", nft.Address(p, nft.Destination), nft.Verdict(expr.VerdictAccept))
	}
	for _, p := range f.Pods {
		c.Add("from pods in "+p.String()+": with the node's address", nft.Address(p, nft.Source),
			[]expr.Any{&expr.Masq{FullyRandom: true}}) // like kube-proxy, to avoid source port collisions
	}
	return c
}

// blockMetadata returns a chain that lets only the node itself reach the metadata service. It names no pod interface, so it holds for
// every CNI plugin, and for frames from the overlay.
func blockMetadata(name string, hook *nftables.ChainHook) nft.Chain {
	c := nft.Filter(table, name, hook)
	for _, p := range metadata {
		c.Add("from others than this node to "+p.Addr().String()+": refused", nft.OtherDevice(loopback), nft.Address(p, nft.Destination), nft.Refuse())
	}
	return c
}

//go:build linux

package podnet

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"

	"github.com/google/nftables"
	"github.com/google/nftables/binaryutil"
	"github.com/google/nftables/expr"
	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"rekindle/agent/host/nft"
)

// Guard describes the rules that keep pods away from the agents' ports, and strangers out of the overlay. Security groups cannot do that,
// because a pod passes them as its node. The rules do not concern the node's own traffic, and so not pods in its network.
type Guard struct {
	Own   []netip.Addr // this node's addresses; at least one
	Nodes []netip.Addr // the addresses of the cluster's nodes
	// KeepNodes leaves the addresses of an earlier run in place, because Nodes may be incomplete.
	KeepNodes bool

	GossipPort, JoinPort, TunnelPort int
	Tunnels                          bool // this node has an end of the overlay
}

// guardTable is apart from table, because it changes with the cluster's members.
var guardTable = &nftables.Table{Name: "rekindle-guard", Family: nftables.TableFamilyINet}

// Install makes the rules of this thread's network namespace match. It rewrites them only after a change or a removal.
func (g Guard) Install() error {
	uplink, err := interfaceOf(g.Own[0])
	if err != nil {
		return err
	}
	c, err := nftables.New(nftables.AsLasting())
	if err != nil {
		return fmt.Errorf("nftables: %w", err)
	}
	defer func() { _ = c.CloseLasting() }() // Flush has reported what matters

	sets := nodeSets()
	held, wanted := sets.read(c), slices.Clone(g.Nodes)
	if g.KeepNodes {
		wanted = append(wanted, held...)
	}
	if want := g.chains(uplink, sets); !nft.UpToDate(c, guardTable, want) {
		nft.ClearTable(c, guardTable)
		err, held = errors.Join(c.AddSet(sets.four, nil), c.AddSet(sets.six, nil)), nil
		nft.AddChains(c, g.chains(uplink, sets)) // again, because the sets have IDs now
	}

	if err = errors.Join(err, sets.change(c, held, wanted)); err == nil {
		err = c.Flush()
	}
	if err != nil {
		return fmt.Errorf("nftables: table %s: %w", guardTable.Name, err)
	}
	return nil
}

// interfaceOf returns the index of the interface that has an address.
func interfaceOf(own netip.Addr) (int, error) {
	all, err := netlink.AddrList(nil, netlink.FAMILY_ALL)
	if err != nil && !errors.Is(err, netlink.ErrDumpInterrupted) {
		return 0, fmt.Errorf("addresses: %w", err)
	}
	i := slices.IndexFunc(all, func(a netlink.Addr) bool { return a.IP.Equal(own.AsSlice()) })
	if i < 0 {
		return 0, fmt.Errorf("no interface has this node's address %s", own)
	}
	return all[i].LinkIndex, nil
}

// port is a destination port of one transport protocol.
type port struct {
	protocol byte
	number   int
}

func (p port) String() string {
	return fmt.Sprint(map[byte]string{unix.IPPROTO_TCP: "TCP", unix.IPPROTO_UDP: "UDP"}[p.protocol], " ", p.number)
}

func (p port) match() []expr.Any {
	return []expr.Any{
		&expr.Meta{Key: expr.MetaKeyL4PROTO, Register: 1},
		&expr.Cmp{Op: expr.CmpOpEq, Register: 1, Data: []byte{p.protocol}},
		&expr.Payload{DestRegister: 1, Base: expr.PayloadBaseTransportHeader, Offset: 2, Len: 2},
		&expr.Cmp{Op: expr.CmpOpEq, Register: 1, Data: binaryutil.BigEndian.PutUint16(uint16(p.number))},
	}
}

func (g Guard) chains(uplink int, sets addressSets) []nft.Chain {
	agents := []port{{unix.IPPROTO_UDP, g.GossipPort}, {unix.IPPROTO_TCP, g.GossipPort}, {unix.IPPROTO_TCP, g.JoinPort}}
	tunnel := port{unix.IPPROTO_UDP, g.TunnelPort}
	return []nft.Chain{
		g.toOthers(append(slices.Clone(agents), tunnel), sets),
		g.toThisNode(agents, uplink, sets),
		g.intoTunnel(tunnel, uplink, sets),
	}
}

// toOthers refuses what a node forwards to other nodes' ports. The same ports of other hosts, and of pods, stay open.
func (g Guard) toOthers(ports []port, sets addressSets) nft.Chain {
	c := nft.Filter(guardTable, "to-other-nodes", nftables.ChainHookForward)
	c.Add("replies, as masquerading can choose any port: accepted", reply(), nft.Verdict(expr.VerdictAccept))
	for _, p := range ports {
		for _, set := range sets.both() {
			c.Add(fmt.Sprintf("to %s of %s: refused", p, set.Name), p.match(), inSet(set, nft.Destination), nft.Refuse())
		}
	}
	return c
}

// toThisNode refuses what reaches this node's ports from a pod. Each CNI plugin has its own names for the pods' interfaces, so the chain
// names those of other traffic. A plugin can also carry the nodes' traffic in a tunnel.
func (g Guard) toThisNode(ports []port, uplink int, sets addressSets) nft.Chain {
	c := nft.Filter(guardTable, "to-this-node", nftables.ChainHookInput)
	c.Add("from this node: accepted", nft.Device(expr.MetaKeyIIFNAME, loopback), nft.Verdict(expr.VerdictAccept))
	c.Add(fmt.Sprint("from interface ", uplink, ": accepted"), arrivesAt(uplink), nft.Verdict(expr.VerdictAccept))
	for _, set := range sets.both() {
		c.Add("from "+set.Name+": accepted", nft.OtherDevice(podInterfaces), inSet(set, nft.Source), nft.Verdict(expr.VerdictAccept))
	}

	for _, p := range ports {
		for _, own := range g.Own {
			c.Add(fmt.Sprintf("to %s of %s: refused", p, own), p.match(), nft.Address(netip.PrefixFrom(own, own.BitLen()), nft.Destination), nft.Refuse())
		}
	}
	return c
}

// intoTunnel accepts VXLAN only from nodes, and only at the address that other nodes keep their pods away from.
func (g Guard) intoTunnel(tunnel port, uplink int, sets addressSets) nft.Chain {
	c := nft.Filter(guardTable, "into-tunnel", nftables.ChainHookInput)
	if !g.Tunnels {
		return c
	}

	own := g.Own[0]
	set := sets.of(own)
	c.Add(fmt.Sprintf("from %s to %s of %s at interface %d: accepted", set.Name, tunnel, own, uplink), tunnel.match(), arrivesAt(uplink),
		nft.Address(netip.PrefixFrom(own, own.BitLen()), nft.Destination), inSet(set, nft.Source), nft.Verdict(expr.VerdictAccept))
	c.Add(fmt.Sprintf("to %s: dropped", tunnel), tunnel.match(), nft.Verdict(expr.VerdictDrop))
	return c
}

// reply matches packets that answer a connection.
func reply() []expr.Any {
	const direction = 1 // IP_CT_DIR_REPLY
	return []expr.Any{&expr.Ct{Key: expr.CtKeyDIRECTION, Register: 1}, &expr.Cmp{Op: expr.CmpOpEq, Register: 1, Data: []byte{direction}}}
}

func arrivesAt(index int) []expr.Any {
	return []expr.Any{
		&expr.Meta{Key: expr.MetaKeyIIF, Register: 1},
		&expr.Cmp{Op: expr.CmpOpEq, Register: 1, Data: binaryutil.NativeEndian.PutUint32(uint32(index))},
	}
}

package podnet

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	"github.com/google/nftables/userdata"
	"golang.org/x/sys/unix"
)

// The interfaces that carry pod traffic: one ptp interface per pod, and the overlay device.
const (
	podInterfaces    = "veth" // name prefix
	overlayInterface = "vxlan.rekindle"
)

// metadata are the addresses of the instance metadata service.
var metadata = []netip.Prefix{netip.MustParsePrefix("169.254.169.254/32"), netip.MustParsePrefix("fd00:ec2::254/128")}

// Firewall describes the rules for pod traffic that leaves the node.
type Firewall struct {
	Pods     []netip.Prefix // the networks of the node's pods
	Direct   []netip.Prefix // non-pod destinations that are exempt from masquerading
	Metadata bool           // pods may reach the instance metadata service
}

// table belongs to the agent. It coexists with kube-proxy's tables, because each packet traverses all tables.
var table = &nftables.Table{Name: "rekindle", Family: nftables.TableFamilyINet}

// chain is a chain in the table, with its rules in order.
type chain struct {
	nftables.Chain
	rules []rule
}

// rule is an nftables rule. Its comment describes it fully, so rules are compared by comment.
type rule struct {
	comment string
	exprs   []expr.Any
}

// Protect installs the firewall in this thread's network namespace.
func (f Firewall) Protect() error {
	c, err := nftables.New()
	if err != nil {
		return fmt.Errorf("nftables: %w", err)
	}
	_, err = f.Ensure(c)
	return err
}

// Unprotect removes the firewall.
func Unprotect() error {
	c, err := nftables.New()
	if err != nil {
		return fmt.Errorf("nftables: %w", err)
	}
	return Remove(c)
}

// Ensure replaces the table atomically, unless it is already up to date.
func (f Firewall) Ensure(c *nftables.Conn) (changed bool, err error) {
	want := f.chains()
	if f.upToDate(c, want) {
		return false, nil
	}
	c.AddTable(table) // so that there is one to remove
	c.DelTable(table)
	c.AddTable(table)
	for i := range want {
		made := c.AddChain(&want[i].Chain)
		for _, r := range want[i].rules {
			c.AddRule(&nftables.Rule{Table: table, Chain: made, Exprs: r.exprs, UserData: userdata.AppendString(nil, userdata.TypeComment, r.comment)})
		}
	}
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

// upToDate reports whether the kernel has these chains and rules. It returns false on a read error, so that they are rewritten.
func (f Firewall) upToDate(c *nftables.Conn, want []chain) bool {
	chains, err := c.ListChainsOfTableFamily(table.Family)
	if err != nil {
		return false
	}
	chains = slices.DeleteFunc(chains, func(is *nftables.Chain) bool { return is.Table.Name != table.Name })
	if len(chains) != len(want) {
		return false
	}
	for i := range want {
		rules, err := c.GetRules(table, &want[i].Chain)
		if err != nil || !slices.EqualFunc(rules, want[i].rules, func(is *nftables.Rule, r rule) bool {
			comment, _ := userdata.GetString(is.UserData, userdata.TypeComment)
			return comment == r.comment
		}) {
			return false
		}
	}
	return true
}

func (f Firewall) chains() []chain {
	out := chain{Chain: nftables.Chain{Name: "masquerade", Table: table, Type: nftables.ChainTypeNAT,
		Hooknum: nftables.ChainHookPostrouting, Priority: nftables.ChainPriorityNATSource}}
	out.rules = append(out.rules,
		rule{"to pods of other nodes: as it is", append(device(expr.MetaKeyOIFNAME, overlayInterface+"\x00"), accept())},
		rule{"to pods of this node: as it is", append(device(expr.MetaKeyOIFNAME, podInterfaces), accept())})
	for _, p := range f.Direct {
		out.rules = append(out.rules, rule{"to " + p.String() + ": as it is", append(address(p, destination), accept())})
	}
	for _, p := range f.Pods {
		out.rules = append(out.rules, rule{"from pods in " + p.String() + ": with the node's address",
			append(address(p, source), &expr.Masq{FullyRandom: true})}) // like kube-proxy, to avoid source port collisions
	}
	all := []chain{out}
	if f.Metadata {
		return all
	}
	// Packets for the metadata service are normally forwarded, but may be delivered locally where EC2 is simulated.
	return append(all, blockMetadata("metadata", nftables.ChainHookForward), blockMetadata("metadata-here", nftables.ChainHookInput))
}

// blockMetadata returns a chain that blocks pods from the metadata service.
func blockMetadata(name string, hook *nftables.ChainHook) chain {
	c := chain{Chain: nftables.Chain{Name: name, Table: table, Type: nftables.ChainTypeFilter, Hooknum: hook, Priority: nftables.ChainPriorityFilter}}
	for _, p := range metadata {
		refuse := &expr.Reject{Type: unix.NFT_REJECT_ICMPX_UNREACH, Code: unix.NFT_REJECT_ICMPX_ADMIN_PROHIBITED}
		c.rules = append(c.rules, rule{"from pods to " + p.Addr().String() + ": refused",
			slices.Concat(device(expr.MetaKeyIIFNAME, podInterfaces), address(p, destination), []expr.Any{refuse})})
	}
	return c
}

func accept() expr.Any { return &expr.Verdict{Kind: expr.VerdictAccept} }

// device matches interfaces whose names start with prefix. A trailing zero byte makes it an exact match.
func device(key expr.MetaKey, prefix string) []expr.Any {
	return []expr.Any{&expr.Meta{Key: key, Register: 1}, &expr.Cmp{Op: expr.CmpOpEq, Register: 1, Data: []byte(prefix)}}
}

// side selects an address field of the IP header.
type side int

const (
	source side = iota
	destination
)

// address matches packets with an address in p.
func address(p netip.Prefix, of side) []expr.Any {
	protocol, offset, size := byte(unix.NFPROTO_IPV4), uint32(12), uint32(4) // RFC 791
	if p.Addr().Is6() {
		protocol, offset, size = unix.NFPROTO_IPV6, 8, 16 // RFC 8200
	}
	mask := net.CIDRMask(p.Bits(), p.Addr().BitLen())
	return []expr.Any{
		&expr.Meta{Key: expr.MetaKeyNFPROTO, Register: 1},
		&expr.Cmp{Op: expr.CmpOpEq, Register: 1, Data: []byte{protocol}},
		&expr.Payload{DestRegister: 1, Base: expr.PayloadBaseNetworkHeader, Offset: offset + uint32(of)*size, Len: size},
		&expr.Bitwise{SourceRegister: 1, DestRegister: 1, Len: size, Mask: mask, Xor: make([]byte, size)},
		&expr.Cmp{Op: expr.CmpOpEq, Register: 1, Data: p.Masked().Addr().AsSlice()},
	}
}

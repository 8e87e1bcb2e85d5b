//go:build linux

package nft

import (
	"net"
	"net/netip"
	"slices"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	"github.com/google/nftables/userdata"
	"golang.org/x/sys/unix"
)

// Chain is a chain in a table, with its rules in order.
type Chain struct {
	nftables.Chain
	rules []rule
}

// rule is an nftables rule. Its comment describes it fully, so rules are compared by comment.
type rule struct {
	comment string
	exprs   []expr.Any
}

// Filter returns an empty chain that accepts what no rule decides.
func Filter(table *nftables.Table, name string, hook *nftables.ChainHook) Chain {
	return Chain{Chain: nftables.Chain{Name: name, Table: table, Type: nftables.ChainTypeFilter, Hooknum: hook, Priority: nftables.ChainPriorityFilter}}
}

// Add appends a rule, which consists of matches and an action.
func (c *Chain) Add(comment string, parts ...[]expr.Any) {
	c.rules = append(c.rules, rule{comment, slices.Concat(parts...)})
}

// ClearTable queues the replacement of a table by an empty one.
func ClearTable(c *nftables.Conn, table *nftables.Table) {
	c.AddTable(table) // so that there is one to remove
	c.DelTable(table)
	c.AddTable(table)
}

// AddChains queues chains with their rules.
func AddChains(c *nftables.Conn, want []Chain) {
	for i := range want {
		made := c.AddChain(&want[i].Chain)
		for _, r := range want[i].rules {
			c.AddRule(&nftables.Rule{Table: made.Table, Chain: made, Exprs: r.exprs, UserData: userdata.AppendString(nil, userdata.TypeComment, r.comment)})
		}
	}
}

// UpToDate reports whether the kernel has these chains and rules. It returns false on a read error, so that they are rewritten.
func UpToDate(c *nftables.Conn, table *nftables.Table, want []Chain) bool {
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

// Verdict ends a rule with a decision, such as accept or drop.
func Verdict(kind expr.VerdictKind) []expr.Any { return []expr.Any{&expr.Verdict{Kind: kind}} }

// Refuse answers with an ICMP error, so that the sender need not wait for a timeout.
func Refuse() []expr.Any {
	return []expr.Any{&expr.Reject{Type: unix.NFT_REJECT_ICMPX_UNREACH, Code: unix.NFT_REJECT_ICMPX_ADMIN_PROHIBITED}}
}

// Device matches interfaces whose names start with prefix. A trailing zero byte makes it an exact match.
func Device(key expr.MetaKey, prefix string) []expr.Any {
	return []expr.Any{&expr.Meta{Key: key, Register: 1}, &expr.Cmp{Op: expr.CmpOpEq, Register: 1, Data: []byte(prefix)}}
}

// OtherDevice matches packets that arrive at an interface whose name does not start with prefix.
func OtherDevice(prefix string) []expr.Any {
	return []expr.Any{&expr.Meta{Key: expr.MetaKeyIIFNAME, Register: 1}, &expr.Cmp{Op: expr.CmpOpNeq, Register: 1, Data: []byte(prefix)}}
}

// Side selects an address field of the IP header.
type Side int

// The sides.
const (
	Source Side = iota
	Destination
)

// LoadAddress matches the packets of an IP family, and loads one of their addresses into register 1.
func LoadAddress(six bool, of Side) []expr.Any {
	protocol, offset, size := byte(unix.NFPROTO_IPV4), uint32(12), uint32(4) // RFC 791
	if six {
		protocol, offset, size = unix.NFPROTO_IPV6, 8, 16 // RFC 8200
	}
	return []expr.Any{
		&expr.Meta{Key: expr.MetaKeyNFPROTO, Register: 1},
		&expr.Cmp{Op: expr.CmpOpEq, Register: 1, Data: []byte{protocol}},
		&expr.Payload{DestRegister: 1, Base: expr.PayloadBaseNetworkHeader, Offset: offset + uint32(of)*size, Len: size},
	}
}

// Address matches packets with an address in p.
func Address(p netip.Prefix, of Side) []expr.Any {
	mask := net.CIDRMask(p.Bits(), p.Addr().BitLen())
	return append(LoadAddress(p.Addr().Is6(), of),
		&expr.Bitwise{SourceRegister: 1, DestRegister: 1, Len: uint32(len(mask)), Mask: mask, Xor: make([]byte, len(mask))},
		&expr.Cmp{Op: expr.CmpOpEq, Register: 1, Data: p.Masked().Addr().AsSlice()})
}

// toPortIn matches TCP packets whose destination port is in a set.
func toPortIn(ports *nftables.Set) []expr.Any {
	return []expr.Any{
		&expr.Meta{Key: expr.MetaKeyL4PROTO, Register: 1},
		&expr.Cmp{Op: expr.CmpOpEq, Register: 1, Data: []byte{unix.IPPROTO_TCP}},
		&expr.Payload{DestRegister: 1, Base: expr.PayloadBaseTransportHeader, Offset: 2, Len: 2},
		&expr.Lookup{SourceRegister: 1, SetName: ports.Name, SetID: ports.ID},
	}
}

// removeTable removes a table, if it exists.
func removeTable(table *nftables.Table) error {
	c := &nftables.Conn{}
	c.DelTable(c.AddTable(table))
	return c.Flush()
}

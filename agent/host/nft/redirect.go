//go:build linux

package nft

import (
	"encoding/binary"
	"fmt"
	"net/netip"
	"time"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"
)

// Redirect sends this machine's new connections to a TCP port of 127.0.0.1 to another port there. Open connections keep their peer.
type Redirect struct{ Port uint16 }

func (r Redirect) table() *nftables.Table {
	return &nftables.Table{Name: fmt.Sprint("rekindle-redirect-", r.Port), Family: nftables.TableFamilyINet}
}

// Begin sets the target. The kernel stops redirecting after limit, even if the agent has died. A limit of zero stops it now.
func (r Redirect) Begin(to uint16, limit time.Duration) error {
	c, table := &nftables.Conn{}, r.table()
	ClearTable(c, table)
	ports := &nftables.Set{Table: table, Name: "ports", KeyType: nftables.TypeInetService, HasTimeout: true}
	var elements []nftables.SetElement
	if limit > 0 {
		elements = append(elements, nftables.SetElement{Key: binary.BigEndian.AppendUint16(nil, r.Port), Timeout: limit})
	}
	if err := c.AddSet(ports, elements); err != nil {
		return err
	}

	loopback := netip.MustParsePrefix("127.0.0.1/32")
	output := Chain{Chain: nftables.Chain{Name: "output", Table: table, Type: nftables.ChainTypeNAT, Hooknum: nftables.ChainHookOutput,
		Priority: nftables.ChainPriorityNATDest}}
	output.Add(fmt.Sprint("to a listed port: redirected to ", to), Address(loopback, Destination), toPortIn(ports), []expr.Any{
		&expr.Immediate{Register: 1, Data: loopback.Addr().AsSlice()},
		&expr.Immediate{Register: 2, Data: binary.BigEndian.AppendUint16(nil, to)},
		&expr.NAT{Type: expr.NATTypeDestNAT, Family: unix.NFPROTO_IPV4, RegAddrMin: 1, RegProtoMin: 2, Specified: true},
	})
	AddChains(c, []Chain{output})
	return c.Flush()
}

// End removes the rules, if there are any. The connections that were redirected may break.
func (r Redirect) End() error { return removeTable(r.table()) }

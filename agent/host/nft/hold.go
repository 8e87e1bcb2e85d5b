//go:build linux

package nft

import (
	"encoding/binary"
	"fmt"
	"net/netip"
	"time"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
)

// Hold delays the clients of a local TCP port for a moment. Their packets are dropped, and TCP sends them again, so no connection breaks.
type Hold struct{ Port uint16 }

func (h Hold) table() *nftables.Table {
	return &nftables.Table{Name: fmt.Sprint("rekindle-hold-", h.Port), Family: nftables.TableFamilyINet}
}

// Begin holds back all but some addresses. The kernel ends the hold after limit, even if the agent has died.
func (h Hold) Begin(except []netip.Addr, limit time.Duration) error {
	c, table := &nftables.Conn{}, h.table()
	ClearTable(c, table)
	held := &nftables.Set{Table: table, Name: "held", KeyType: nftables.TypeInetService, HasTimeout: true}
	if err := c.AddSet(held, []nftables.SetElement{{Key: binary.BigEndian.AppendUint16(nil, h.Port), Timeout: limit}}); err != nil {
		return err
	}

	input := Filter(table, "input", nftables.ChainHookInput)
	for _, a := range except {
		input.Add("from "+a.String()+": accepted", Address(netip.PrefixFrom(a, a.BitLen()), Source), Verdict(expr.VerdictAccept))
	}
	input.Add("to a held port: dropped", toPortIn(held), Verdict(expr.VerdictDrop))
	AddChains(c, []Chain{input})
	return c.Flush()
}

// End ends a hold, if there is one.
func (h Hold) End() error { return removeTable(h.table()) }

//go:build linux

package podnet

import (
	"errors"
	"net/netip"
	"slices"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"

	"rekindle/agent/host/nft"
)

// setChunk is the most addresses in one netlink message, whose attributes are limited to 64 KiB.
const setChunk = 1000

// addressSets are the two nftables sets that hold a list of addresses, one for each IP family.
type addressSets struct{ four, six *nftables.Set }

func nodeSets() addressSets {
	return addressSets{
		four: &nftables.Set{Table: guardTable, Name: "nodes4", KeyType: nftables.TypeIPAddr},
		six:  &nftables.Set{Table: guardTable, Name: "nodes6", KeyType: nftables.TypeIP6Addr},
	}
}

func (s addressSets) both() []*nftables.Set { return []*nftables.Set{s.four, s.six} }

func (s addressSets) of(a netip.Addr) *nftables.Set {
	if a.Is4() {
		return s.four
	}
	return s.six
}

// read returns the kernel's addresses. A set that cannot be read counts as empty, so that all addresses are added again.
func (s addressSets) read(c *nftables.Conn) (all []netip.Addr) {
	for _, set := range s.both() {
		elements, _ := c.GetSetElements(set)
		for _, element := range elements {
			if a, ok := netip.AddrFromSlice(element.Key); ok {
				all = append(all, a)
			}
		}
	}
	return all
}

// change queues the additions and deletions that turn held into wanted.
func (s addressSets) change(c *nftables.Conn, held, wanted []netip.Addr) (err error) {
	for _, set := range s.both() {
		for chunk := range slices.Chunk(s.elements(set, wanted, held), setChunk) {
			err = errors.Join(err, c.SetAddElements(set, chunk))
		}
		for chunk := range slices.Chunk(s.elements(set, held, wanted), setChunk) {
			err = errors.Join(err, c.SetDeleteElements(set, chunk))
		}
	}
	return err
}

// elements returns the addresses that belong in a set, once each, without those in except.
func (s addressSets) elements(set *nftables.Set, addresses, except []netip.Addr) (elements []nftables.SetElement) {
	skip := map[netip.Addr]bool{}
	for _, a := range except {
		skip[a] = true
	}
	for _, a := range addresses {
		if !skip[a] && s.of(a) == set {
			skip[a], elements = true, append(elements, nftables.SetElement{Key: a.AsSlice()})
		}
	}
	return elements
}

// inSet matches packets with an address in a set.
func inSet(set *nftables.Set, of nft.Side) []expr.Any {
	return append(nft.LoadAddress(set.KeyType == nftables.TypeIP6Addr, of), &expr.Lookup{SourceRegister: 1, SetName: set.Name, SetID: set.ID})
}

package overlay

import (
	"encoding/binary"
	"fmt"
	"net/netip"
	"testing"
	"time"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"

	"rekindle/agent/network/overlay"
	"rekindle/internal/needs"
)

// service routes a Service address to a pod as kube-proxy does: it marks the packet, rewrites the destination, and masquerades marked
// packets with random ports. Before Kubernetes 1.19 the mark was not cleared, so the outer VXLAN packet was masqueraded too, and some
// kernels got its checksum wrong.
func service(at, pod netip.Addr, unmark bool) error {
	c, err := nftables.New()
	if err != nil {
		return err
	}
	table := c.AddTable(&nftables.Table{Family: nftables.TableFamilyIPv4, Name: "service"})
	chain := func(name string, hook *nftables.ChainHook, priority *nftables.ChainPriority) *nftables.Chain {
		return c.AddChain(&nftables.Chain{Name: name, Table: table, Type: nftables.ChainTypeNAT, Hooknum: hook, Priority: priority})
	}
	const mark = 0x4000
	word := func(n uint32) []byte { return binary.NativeEndian.AppendUint32(nil, n) }
	c.AddRule(&nftables.Rule{Table: table, Chain: chain("output", nftables.ChainHookOutput, nftables.ChainPriorityNATDest), Exprs: []expr.Any{
		&expr.Payload{DestRegister: 1, Base: expr.PayloadBaseNetworkHeader, Offset: 16, Len: 4},
		&expr.Cmp{Op: expr.CmpOpEq, Register: 1, Data: at.AsSlice()},
		&expr.Immediate{Register: 1, Data: word(mark)},
		&expr.Meta{Key: expr.MetaKeyMARK, SourceRegister: true, Register: 1},
		&expr.Immediate{Register: 1, Data: pod.AsSlice()},
		&expr.NAT{Type: expr.NATTypeDestNAT, Family: unix.NFPROTO_IPV4, RegAddrMin: 1},
	}})
	masquerade := []expr.Any{
		&expr.Meta{Key: expr.MetaKeyMARK, Register: 1},
		&expr.Cmp{Op: expr.CmpOpEq, Register: 1, Data: word(mark)},
	}
	if unmark {
		masquerade = append(masquerade, &expr.Immediate{Register: 1, Data: word(0)},
			&expr.Meta{Key: expr.MetaKeyMARK, SourceRegister: true, Register: 1})
	}
	c.AddRule(&nftables.Rule{Table: table, Chain: chain("postrouting", nftables.ChainHookPostrouting, nftables.ChainPriorityNATSource),
		Exprs: append(masquerade, &expr.Counter{}, &expr.Masq{FullyRandom: true})})
	return c.Flush()
}

func TestServiceFromNode(t *testing.T) {
	needs.Root(t)
	for name, unmark := range map[string]bool{"kube-proxy": true, "kube-proxy before 1.19": false} {
		t.Run(name, func(t *testing.T) {
			_, all := nodes(t, 2)
			connect(t, all)
			one, at, pod := all[0], netip.MustParseAddr("100.64.0.10"), all[1].pod.Addresses[0]
			if err := one.Within(func() error { return service(at, pod, unmark) }); err != nil {
				t.Fatal(err)
			}
			for _, size := range []int{1, 1400, 8900} {
				if err := ping(one.Host, at, size, 2*time.Second); err != nil {
					t.Errorf("%d bytes: %v", size, err)
				}
			}
			if _, err := transfer(one.Host, at, 8<<20); err != nil {
				t.Errorf("8 MiB: %v", err)
			}
		})
	}
}

// The kernel's neighbour limit, 1,024 by default, does not apply to the overlay. Even in the largest cluster, a node checks its tables
// within the one second that the agent waits between syncs.
func TestThousandsOfNodes(t *testing.T) {
	needs.Root(t)
	_, all := nodes(t, 1)
	var others []overlay.Node
	for i := range 3000 {
		others = append(others, overlay.Node{Instance: fmt.Sprint("i-", i), Addresses: []netip.Addr{netip.AddrFrom4([4]byte{10, 61, byte(16 + i>>8), byte(i)})},
			Pods: []netip.Prefix{netip.PrefixFrom(netip.AddrFrom4([4]byte{10, byte(100 + i>>8), byte(i), 0}), 24)}})
	}
	want := overlay.Want(all[0].Node, others)
	for _, changes := range []int{3 + 3*len(others), 0} {
		start := time.Now()
		n, err := all[0].kernel.Apply(want, false)
		if err != nil || n < changes || changes == 0 && n != 0 {
			t.Errorf("%d changes, want %d: %v", n, changes, err)
		}
		t.Logf("%d changes: %s", n, time.Since(start).Round(time.Millisecond))
		if took := time.Since(start); changes == 0 && took > time.Second {
			t.Errorf("to find nothing to do took %s", took)
		}
	}
}

package podnet

import (
	"net/netip"
	"strings"
	"testing"

	"github.com/containernetworking/cni/pkg/types"
	current "github.com/containernetworking/cni/pkg/types/100"
	"github.com/google/nftables"

	"rekindle/agent/facts"
	"rekindle/agent/network/podnet"
	"rekindle/internal/needs"
)

func each(result types.Result, do func(netip.Addr)) error {
	r, err := current.GetResult(result)
	if err != nil {
		return err
	}
	for _, ip := range r.IPs {
		a, _ := netip.AddrFromSlice(ip.Address.IP)
		do(a.Unmap())
	}
	return nil
}

func prefixes(texts ...string) (all []netip.Prefix) {
	for _, text := range texts {
		all = append(all, netip.MustParsePrefix(text))
	}
	return all
}

func network(t *testing.T, pods ...netip.Prefix) []byte {
	t.Helper()
	config, err := podnet.Network{Node: "i-0abc", Pods: pods, MTU: 9001}.Config()
	if err != nil {
		t.Fatal(err)
	}
	return config
}

// Pods with VPC addresses keep their source address inside the VPC and are masqueraded outside it.
func TestPrefix(t *testing.T) {
	needs.Root(t)
	n := world(t)
	pods := prefixes("10.61.32.16/28")
	if err := n.Assign(pods[0]); err != nil {
		t.Fatal(err)
	}
	n.protect(podnet.Firewall{Pods: pods, Direct: prefixes("10.61.0.0/16")})
	config := network(t, pods...)
	pod, at := n.pod(config)
	second, _ := n.pod(config)
	serve(t, listenIn(t, second, 7))
	for to, want := range map[string]string{
		otherAt.String() + ":7":      at[0].String(),
		outside.String() + ":7":      nodeAt.String(),
		at[0].Next().String() + ":7": at[0].String(),
	} {
		if got := ask(t, pod, to); got != want {
			t.Errorf("%s sees %s, want %s", to, got, want)
		}
	}
}

// Overlay addresses are always masqueraded, because the VPC does not accept them.
func TestOverlay(t *testing.T) {
	needs.Root(t)
	n := world(t)
	pods := prefixes("100.96.1.0/24")
	n.protect(podnet.Firewall{Pods: pods})
	pod, _ := n.pod(network(t, pods...))
	for _, to := range []string{otherAt.String() + ":7", outside.String() + ":7"} {
		if got := ask(t, pod, to); got != nodeAt.String() {
			t.Errorf("%s sees %s, want %s", to, got, nodeAt)
		}
	}
}

// The node can always reach the metadata service. Pods can only if the configuration allows it.
func TestMetadata(t *testing.T) {
	needs.Root(t)
	n := world(t)
	pods := prefixes("100.96.1.0/24")
	pod, at := n.pod(network(t, pods...))
	const imds = "169.254.169.254:80"
	n.protect(podnet.Firewall{Pods: pods, Metadata: true})
	if got := ask(t, pod, imds); got != at[0].String() {
		t.Errorf("a pod that may: %s", got)
	}
	n.protect(podnet.Firewall{Pods: pods})
	if got := ask(t, pod, imds); !strings.Contains(got, "refused") && !strings.Contains(got, "unreachable") && !strings.Contains(got, "no route") {
		t.Errorf("a pod that may not is not told at once: %s", got)
	}
	if got := ask(t, n.space, imds); got != "169.254.169.254" {
		t.Errorf("the node: %s", got)
	}
}

// A node has enough addresses for the plan's maximum number of pods.
func TestAddresses(t *testing.T) {
	needs.Root(t)
	n := world(t)
	pods := prefixes("10.61.32.16/28", "10.61.32.64/28")
	config := network(t, pods...)
	const hostNetwork = 1 // kube-proxy
	seen := map[netip.Addr]bool{}
	for range facts.MaxPrefixPods(pods, 2) - hostNetwork {
		_, at := n.pod(config)
		seen[at[0]] = true
	}
	if len(seen) != 26 {
		t.Errorf("%d addresses", len(seen))
	}
}

// The table is rewritten only after a change or a removal. Other tables are left alone.
func TestRepair(t *testing.T) {
	needs.Root(t)
	n := world(t)
	f := podnet.Firewall{Pods: prefixes("100.96.1.0/24", "fd00:96:0:1::/64"), Direct: prefixes("10.61.0.0/16", "::/0")}
	c, err := nftables.New(nftables.WithNetNSFd(int(n.space)))
	if err != nil {
		t.Fatal(err)
	}
	other := c.AddTable(&nftables.Table{Name: "kube-proxy", Family: nftables.TableFamilyIPv4})
	if err := c.Flush(); err != nil {
		t.Fatal(err)
	}
	is := func(what string, want bool) {
		t.Helper()
		if n.protect(f) != want {
			t.Errorf("%s: changed is not %t", what, want)
		}
	}
	is("the first time", true)
	is("again", false)
	table := &nftables.Table{Name: "rekindle", Family: nftables.TableFamilyINet}
	rules, err := c.GetRules(table, &nftables.Chain{Name: "masquerade"})
	if err != nil || len(rules) != 6 {
		t.Fatalf("%d rules, %v", len(rules), err)
	}
	if err := c.DelRule(rules[2]); err != nil {
		t.Fatal(err)
	}
	if err := c.Flush(); err != nil {
		t.Fatal(err)
	}
	is("without a rule", true)
	f.Metadata = true
	is("with metadata", true)
	is("with metadata, again", false)
	for range 2 {
		if err := podnet.Remove(c); err != nil {
			t.Fatal(err)
		}
	}
	is("removed", true)
	if tables, err := c.ListTables(); err != nil || len(tables) != 2 || tables[0].Name != other.Name && tables[1].Name != other.Name {
		t.Errorf("%d tables, %v", len(tables), err)
	}
}

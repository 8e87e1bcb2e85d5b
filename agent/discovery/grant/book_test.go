package grant

import (
	"bytes"
	"crypto/x509"
	"fmt"
	"net/netip"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"rekindle/agent/pki"
)

var byValue = cmpopts.EquateComparable(netip.Addr{}, netip.Prefix{})

func newAuthority(t testing.TB, algorithm string) *pki.Authority {
	t.Helper()
	a, err := pki.New(pki.Kubernetes, algorithm, time.Hour, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	return a
}

func trusting(cluster string, authorities ...*pki.Authority) *Book {
	var all []*x509.Certificate
	for _, a := range authorities {
		all = append(all, a.Certificates...)
	}
	return NewBook(cluster, func() []*x509.Certificate { return all }, func() {})
}

func at(n int) []netip.Addr {
	return []netip.Addr{netip.AddrFrom4([4]byte{10, 0, byte(n >> 8), byte(n)})}
}

func cidrs(texts ...string) (all []netip.Prefix) {
	for _, text := range texts {
		all = append(all, netip.MustParsePrefix(text))
	}
	return all
}

func master(n int) Grant {
	return Grant{Kind: Server, Instance: fmt.Sprint("i-", n), Addresses: at(n), APIPort: 6443, Etcd: true}
}

func owner(n int, pods ...string) Grant {
	return Grant{Kind: Network, Instance: fmt.Sprint("i-", n), Addresses: at(n), Pods: cidrs(pods...)}
}

func revoked(g Grant) Grant {
	return Grant{Kind: g.Kind, Instance: g.Instance, Addresses: g.Addresses, Revoked: true}
}

func issue(t testing.TB, b *Book, a *pki.Authority, wanted ...Grant) []Grant {
	t.Helper()
	issued, err := b.Issue(a, wanted...)
	if err != nil {
		t.Fatal(err)
	}
	return issued
}

const everything = 1 << 20

func TestGrantsTravelWithEveryKindOfKey(t *testing.T) {
	for _, algorithm := range []string{"ECDSA-P256", "ECDSA-P384", "RSA-2048"} {
		a := newAuthority(t, algorithm)
		signer, node := trusting("prod", a), trusting("prod", a)
		dual := owner(2, "10.244.2.0/24", "fd00:96:0:2::/64")
		dual.Prefixes, dual.Addresses = cidrs("10.0.3.16/28"), append(dual.Addresses, netip.MustParseAddr("fd00::2"))
		want := issue(t, signer, a, master(1), dual)

		if err := node.Merge(signer.Export(everything)); err != nil {
			t.Errorf("%s: %v", algorithm, err)
		}
		if diff := cmp.Diff(want, node.Grants(), byValue); diff != "" || len(want) != 2 {
			t.Errorf("%s: %d issued (-want +got):\n%s", algorithm, len(want), diff)
		}
		if first, second := node.TakeNews(), node.TakeNews(); len(first) != 2 || len(second) != 0 {
			t.Errorf("%s: passes on %d grants and then %d, want 2 and 0", algorithm, len(first), len(second))
		}
	}
}

func TestOnlyTheClustersMastersCanSign(t *testing.T) {
	ours, theirs := newAuthority(t, "ECDSA-P256"), newAuthority(t, "ECDSA-P256")
	signedBy := func(cluster string, a *pki.Authority) []byte {
		b := trusting(cluster, a)
		issue(t, b, a, master(9))
		return b.Export(everything)
	}
	underOurName := &pki.Authority{Certificates: ours.Certificates, Key: theirs.Key}

	for name, test := range map[string]struct {
		message []byte
		forged  bool
	}{
		"another CA":                 {message: signedBy("prod", theirs)},
		"another key under our name": {message: signedBy("prod", underOurName), forged: true},
		"another cluster":            {message: signedBy("test", ours), forged: true},
		"another instance":           {message: bytes.Replace(signedBy("prod", ours), []byte("i-9"), []byte("i-8"), 1), forged: true},
		"half a grant":               {message: signedBy("prod", ours)[:40], forged: true},
	} {
		node := trusting("prod", ours)
		if err := node.Merge(test.message); (err != nil) != test.forged || len(node.Grants()) > 0 {
			t.Errorf("%s: error %v, grants %v", name, err, node.Grants())
		}
	}
}

func TestOldGrantsCannotBeReplayed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := newAuthority(t, "ECDSA-P256")
		signer, node := trusting("prod", a), trusting("prod", a)
		issue(t, signer, a, master(1), owner(1, "10.244.1.0/24"))
		old := signer.Export(everything)
		issue(t, signer, a, revoked(master(1)), revoked(owner(1))) // in the same millisecond

		for _, message := range [][]byte{old, signer.Export(everything), old} {
			if err := node.Merge(message); err != nil {
				t.Fatal(err)
			}
		}
		if got := node.Grants(); len(got) != 2 || !got[0].Revoked || !got[1].Revoked {
			t.Errorf("got %+v, want two revocations", got)
		}

		time.Sleep(networkRevocationLife + time.Second)
		if got := node.Grants(); len(got) != 1 || got[0].Kind != Server {
			t.Errorf("after an hour: %+v, want the master's revocation", got)
		}
	})
}

func TestIssueSignsOnlyWhatIsNeeded(t *testing.T) {
	first, second := newAuthority(t, "ECDSA-P256"), newAuthority(t, "ECDSA-P256")
	b := trusting("prod", first, second)
	for _, step := range []struct {
		name      string
		authority *pki.Authority
		wanted    Grant
		signs     bool
	}{
		{"new", first, owner(1, "10.244.1.0/24"), true},
		{"again", first, owner(1, "10.244.1.0/24"), false},
		{"after a rotation", second, owner(1, "10.244.1.0/24"), true},
		{"the network goes to another node", second, owner(2, "10.244.1.0/24"), true},
		{"a rollback gives it back", second, owner(1, "10.244.1.0/24"), true},
		{"settled", second, owner(1, "10.244.1.0/24"), false},
	} {
		if issued := issue(t, b, step.authority, step.wanted); (len(issued) > 0) != step.signs {
			t.Errorf("%s: issued %+v", step.name, issued)
		}
	}
}

func TestSavedGrantsOutliveTheirKey(t *testing.T) {
	a := newAuthority(t, "ECDSA-P256")
	before, after := trusting("prod", a), trusting("prod")
	want := issue(t, before, a, owner(1, "10.244.1.0/24"))

	if err := after.Restore(before.Export(everything)); err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(want, after.Grants(), byValue); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}

// A state sync has a size limit. Each one has the masters, and a few of them have all the rest.
func TestLargeBookTravelsInParts(t *testing.T) {
	a := newAuthority(t, "ECDSA-P256")
	signer, node := trusting("prod", a), trusting("prod", a)
	wanted := []Grant{master(999)}
	for n := range 100 {
		wanted = append(wanted, owner(n+1, fmt.Sprintf("10.244.%d.0/24", n)))
	}
	issue(t, signer, a, wanted...)
	limit := len(signer.Export(everything)) / 2

	for range 100 {
		part := signer.Export(limit)
		if err := node.Merge(part); err != nil || len(part) > limit || !slices.ContainsFunc(node.Grants(), Grant.IsMaster) {
			t.Fatalf("a part of %d bytes, at most %d: %v; %d grants", len(part), limit, err, len(node.Grants()))
		}
	}
	if got := len(node.Grants()); got != len(wanted) {
		t.Errorf("%d grants, want %d", got, len(wanted))
	}
	if news := node.TakeNews(); len(news) > len(wanted)/2 {
		t.Errorf("a node that catches up broadcasts %d grants", len(news))
	}
}

// Each part is a fresh sample. Parts that mostly repeated each other would delay a node that catches up.
func TestPartsAreIndependent(t *testing.T) {
	a := newAuthority(t, "ECDSA-P256")
	signer := trusting("prod", a)
	var wanted []Grant
	for n := range 100 {
		wanted = append(wanted, owner(n+1, fmt.Sprintf("10.244.%d.0/24", n)))
	}
	issue(t, signer, a, wanted...)
	limit := len(signer.Export(everything)) / 2

	for range 200 {
		first, second := signer.Export(limit), signer.Export(limit)
		repeated := 0
		for _, s := range signer.sorted() {
			if bytes.Contains(first, s.raw) && bytes.Contains(second, s.raw) {
				repeated++
			}
		}
		if repeated > 43 { // seven standard deviations above the mean
			t.Fatalf("two halves of the book share %d of their 50 grants", repeated)
		}
	}
}

// Whatever a member sends, a book only ever holds what the authority signed.
func FuzzMerge(f *testing.F) {
	a := newAuthority(f, "ECDSA-P256")
	signer := trusting("prod", a)
	issued := issue(f, signer, a, master(1), owner(2, "10.244.2.0/24"))
	f.Add(signer.Export(everything))
	f.Add([]byte{0x30, 0x80})

	f.Fuzz(func(t *testing.T, message []byte) {
		node := trusting("prod", a)
		_ = node.Merge(message) // most are malformed
		for _, g := range node.Grants() {
			if !slices.ContainsFunc(issued, func(o Grant) bool { return o.subject() == g.subject() && o.says(g) }) {
				t.Errorf("accepted %+v", g)
			}
		}
	})
}

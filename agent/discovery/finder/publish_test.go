package finder

import (
	"net/netip"
	"testing"
)

func TestAMembersNameKeepsOneAddress(t *testing.T) {
	ours := []netip.Addr{netip.MustParseAddr("10.0.0.2")}
	names := map[string][]netip.Addr{"api.internal.a": ours, "etcd-us-east-1a.internal.a": ours, "etcd-us-east-1b.internal.a": ours}

	names = untaken(names, []byte("10.0.0.1 etcd-us-east-1a.internal.a api.internal.a # not etcd-us-east-1b.internal.a\n"))
	if got, want := string(hostLines(names)), "10.0.0.2 api.internal.a\n10.0.0.2 etcd-us-east-1b.internal.a\n"; got != want {
		t.Errorf("got\n%swant\n%s", got, want)
	}
}

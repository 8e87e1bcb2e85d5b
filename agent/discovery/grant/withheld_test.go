package grant

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestWithheldNetworksAreConfirmedOrDropped(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := newAuthority(t, "ECDSA-P256")
		node, heard := trusting("prod", a), owner(2, "10.244.2.0/24")
		issue(t, node, a, master(9), owner(1, "10.244.1.0/24"))
		peers := node.Export(everything)
		issue(t, node, a, heard, owner(3, "10.244.3.0/24"))

		check := func(when string, saves, exports int) {
			t.Helper()
			disk, peer := trusting("prod", a), trusting("prod", a)
			for _, err := range []error{disk.Restore(node.Save(everything)), peer.Merge(node.Export(everything))} {
				if err != nil {
					t.Fatal(err)
				}
			}
			if len(disk.Grants()) != saves || len(peer.Grants()) != exports {
				t.Errorf("%s: it saves %d and exports %d, want %d and %d", when, len(disk.Grants()), len(peer.Grants()), saves, exports)
			}
		}
		hear := func(instance string) {
			node.Settle(map[string]bool{instance: true})
			time.Sleep(2 * confirmedWithin)
			node.Settle(map[string]bool{instance: true})
		}

		node.Withhold()
		check("at first", 4, 1)
		hear(heard.Instance)
		check("without masters", 4, 2)
		if err := node.Merge(peers); err != nil {
			t.Fatal(err)
		}
		hear(master(9).Instance)
		check("with a master", 3, 3)
	})
}

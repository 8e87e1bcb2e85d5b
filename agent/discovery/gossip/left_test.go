package gossip

import (
	"testing"
	"testing/synctest"
	"time"

	"rekindle/agent/node/peer"
)

// A node with the key announces that a live master leaves. It tells everybody, or everybody but the master.
func TestFalseLeftIsCorrected(t *testing.T) {
	for _, masterHears := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			l := newLab(t)
			all := l.nodes(1, 6)
			defer stop(all...)
			everybody := func(n *node) bool { return n.living() == instances(1, 6) }
			l.within(10*time.Second, all, "together", everybody)

			master := all[1]
			metadata, err := meta{peer: peerOf(2), run: master.self.run, leaving: true}.encode(l.cluster)
			if err != nil {
				t.Fatal(err)
			}
			for _, message := range [][]byte{alive(1000, instance(2), address(2), metadata), died(1000, instance(2), instance(2))} {
				for _, n := range all {
					if n != master || masterHears {
						l.network.Send(address(9), n.at, packet(l.keys.Primary, l.cluster, message))
					}
				}
				time.Sleep(5 * time.Millisecond)
			}

			if got := all[0].state(instance(2)); got != peer.Left {
				t.Fatalf("the master is %s: the forgery shows nothing", got)
			}
			t.Log("corrected after", l.within(5*time.Second, all, "corrected", everybody))
		})
	}
}

// An announcement that puts a foreign address first would put that address into the cluster's names.
func TestMemberGossipsAtItsFirstAddress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t)
		all := l.nodes(1, 2)
		defer stop(all...)

		p := peerOf(9)
		p.Addresses = append(peerOf(77).Addresses, p.Addresses...)
		metadata, err := meta{peer: p, run: 1}.encode(l.cluster)
		if err != nil {
			t.Fatal(err)
		}
		l.network.Send(address(9), all[0].at, packet(l.keys.Primary, l.cluster, alive(1, instance(9), address(9), metadata)))
		time.Sleep(time.Second)

		if state, refused := all[0].state(instance(9)), all[0].refusals(refusedMalformed); state != "" || refused == 0 {
			t.Errorf("it is %q, and %d messages were refused", state, refused)
		}
	})
}

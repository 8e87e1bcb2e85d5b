package gossip

import (
	"io"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/memberlist"
)

// Our encryption has the format of memberlist's own. That pins it for agents of other releases.
func TestMemberlistsOwnEncryption(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t)
		ours := l.nodes(1, 1)[0]
		defer stop(ours)

		c := memberlist.DefaultLANConfig()
		c.Name, c.Label, c.SecretKey, c.LogOutput = instance(2), l.cluster, l.keys.Primary.Secret[:], io.Discard
		c.Transport, c.EnableCompression = l.network.Transport(address(2)), false
		theirs, err := memberlist.Create(c)
		if err != nil {
			t.Fatal(err)
		}
		defer time.Sleep(time.Minute) // for its timers
		defer func() { _ = theirs.Shutdown() }()

		if _, err := ours.Join(t.Context(), []Seed{{address(2), "static"}}); err != nil {
			t.Errorf("our stream: %v", err)
		}
		if _, err := theirs.Join([]string{address(1).String()}); err != nil || theirs.NumMembers() != 2 {
			t.Errorf("their stream: %v, with %d members; want 2", err, theirs.NumMembers())
		}
		if _, err := theirs.Ping(instance(1), net.UDPAddrFromAddrPort(address(1))); err != nil {
			t.Errorf("their packet and our answer: %v", err)
		}
	})
}

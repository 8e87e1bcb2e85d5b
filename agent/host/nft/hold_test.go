//go:build linux

package nft

import (
	"net"
	"net/netip"
	"runtime"
	"testing"
	"time"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"rekindle/internal/needs"
)

func TestHoldDelaysClients(t *testing.T) {
	needs.Root(t)
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	runtime.LockOSThread() // the thread and its network end with the test
	must(unix.Unshare(unix.CLONE_NEWNET))
	must(netlink.LinkSetUp(&netlink.Device{LinkAttrs: netlink.LinkAttrs{Index: 1}}))
	server, err := net.Listen("tcp", "127.0.0.1:2379")
	must(err)
	defer server.Close()

	connect := func(from string, within time.Duration) error {
		conn, err := (&net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(from)}, Timeout: within}).Dial("tcp", server.Addr().String())
		if err != nil {
			return err
		}
		return conn.Close()
	}
	hold, member := Hold{Port: 2379}, []netip.Addr{netip.MustParseAddr("127.0.0.2"), netip.MustParseAddr("fd00::2")}

	must(hold.Begin(member, time.Hour))
	if connect("127.0.0.1", 100*time.Millisecond) == nil {
		t.Error("a client is not held back")
	}
	must(connect("127.0.0.2", time.Minute))
	must(hold.End())
	must(connect("127.0.0.1", time.Minute))

	must(hold.Begin(member, 200*time.Millisecond)) // its agent dies
	must(connect("127.0.0.1", time.Minute))
}

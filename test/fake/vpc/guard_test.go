package vpc

import (
	"context"
	"net"
	"net/netip"
	"slices"
	"testing"
	"time"

	"rekindle/internal/needs"
)

func TestGuardOpensOnlyWhatARuleNames(t *testing.T) {
	needs.Root(t)
	v, one, other := two(t)
	v.Guard(func(from, to netip.Addr, _ string, port int) bool { return from == a && to == b && port == 7 })
	echoDatagram(t, other)

	for _, network := range []string{"tcp", "udp"} {
		if err := exchange(t, one, network, b.String()+":7", 10*time.Second); err != nil {
			t.Errorf("%s with a rule: %v", network, err)
		}
		_ = exchange(t, other, network, a.String()+":7", time.Second) // nothing listens there anyway
	}

	stranger := netip.MustParsePrefix("10.61.16.99/24") // the better source for b
	if err := one.Within(func() error { return configure("eth0", stranger, stranger.Addr()) }); err != nil {
		t.Fatal(err)
	}
	if exchange(t, one, "tcp", b.String()+":7", time.Second) == nil {
		t.Error("a packet with another's source arrives")
	}

	want := []string{"10.61.0.10 as 10.61.16.99", "10.61.16.11 to tcp 10.61.0.10:7", "10.61.16.11 to udp 10.61.0.10:7"}
	if got := v.Refused(); !slices.Equal(got, want) {
		t.Errorf("refused %q, want %q", got, want)
	}
}

// echoDatagram answers one datagram on port 7.
func echoDatagram(t *testing.T, on *Host) {
	t.Helper()
	var server net.PacketConn
	if err := on.Within(func() (err error) {
		server, err = new(net.ListenConfig).ListenPacket(t.Context(), "udp", ":7")
		return err
	}); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { server.Close() })

	go func() {
		data := make([]byte, 1)
		if _, from, err := server.ReadFrom(data); err == nil {
			_, _ = server.WriteTo(data, from) // the client notices a failure
		}
	}()
}

// exchange sends a byte, and waits for one.
func exchange(t *testing.T, from *Host, network, address string, limit time.Duration) error {
	ctx, cancel := context.WithTimeout(t.Context(), limit)
	defer cancel()
	c, err := from.Dial(ctx, network, address)
	if err != nil {
		return err
	}
	context.AfterFunc(ctx, func() { c.Close() })

	data := []byte{1}
	if _, err = c.Write(data); err == nil {
		_, err = c.Read(data)
	}
	return err
}

package vpc

import (
	"errors"
	"net/netip"
	"testing"
	"time"

	"rekindle/internal/needs"
)

// TestDual covers dual-stack instances with an IPv6 prefix for pods.
func TestDual(t *testing.T) {
	needs.Root(t)
	v, err := New(cidr)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = v.Close() })
	if err := v.Dual(netip.MustParsePrefix("2001:db8::/56")); err != nil {
		t.Fatal(err)
	}
	a6, b6 := netip.MustParseAddr("2001:db8::a"), netip.MustParseAddr("2001:db8:0:10::b")
	pods := netip.MustParsePrefix("2001:db8:0:10:1::/80")
	pod := pods.Addr().Next()
	one, err := v.Attach(a, a6)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := v.Attach(netip.MustParseAddr("10.61.0.99"), a6); err == nil {
		t.Error("an address was given twice")
	}
	other, err := v.Attach(b, b6)
	if err != nil {
		t.Fatal(err)
	}
	if err := other.Assign(pods); err != nil {
		t.Fatal(err)
	}
	// An instance does not answer neighbour solicitations for an address on another interface, so the VPC must.
	if err := other.Within(func() error { return loopback(pod) }); err != nil {
		t.Fatal(err)
	}
	dial := func(to netip.Addr) error {
		t.Helper()
		l, err := other.Listen(t.Context(), "tcp", netip.AddrPortFrom(to, 0).String())
		if err != nil {
			t.Fatal(err)
		}
		defer l.Close()
		done := make(chan error, 1)
		go func() {
			c, err := one.Dial(t.Context(), "tcp", l.Addr().String())
			if err == nil {
				err = c.Close()
			}
			done <- err
		}()
		select {
		case err := <-done:
			return err
		case <-time.After(time.Second):
			return errors.New("no answer within a second")
		}
	}
	for _, to := range []netip.Addr{b, b6, pod} {
		if err := dial(to); err != nil {
			t.Errorf("%s: %v", to, err)
		}
		v.Shape(a, b, Link{Cut: true})
		if err := dial(to); err == nil {
			t.Errorf("%s answers through a link that is cut", to)
		}
		v.Mend()
	}
}

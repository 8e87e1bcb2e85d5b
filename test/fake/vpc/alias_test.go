package vpc

import (
	"context"
	"net"
	"net/netip"
	"testing"
	"time"

	"rekindle/internal/needs"
)

func TestInstancesReachAssignedAddresses(t *testing.T) {
	needs.Root(t)
	v, one, _ := two(t)
	more := netip.MustParseAddr("10.61.32.12")
	if err := v.Assign(more); err != nil {
		t.Fatal(err)
	}
	if err := v.Assign(more); err == nil {
		t.Error("it was assigned twice")
	}
	l, err := net.Listen("tcp", more.String()+":80")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	dial := func(limit time.Duration) error {
		ctx, cancel := context.WithTimeout(t.Context(), limit)
		defer cancel()
		c, err := one.Dial(ctx, "tcp", l.Addr().String())
		if err == nil {
			_ = c.Close()
		}
		return err
	}
	if err := dial(5 * time.Second); err != nil {
		t.Error(err)
	}
	if err := v.Unassign(more); err != nil {
		t.Fatal(err)
	}
	if err := dial(time.Second); err == nil {
		t.Error("it answers after it was taken back")
	}
}

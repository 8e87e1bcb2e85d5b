package apiproxy

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"

	"rekindle/internal/sockets"
)

// Listeners returns the sockets that systemd passed under name (the socket unit's FileDescriptorName=). If there are none, it listens on
// addresses. systemd keeps its sockets open, so clients queue while the process is down. Closing a listener leaves systemd's socket open
// for the next call.
func Listeners(ctx context.Context, name string, addresses ...netip.AddrPort) ([]net.Listener, error) {
	var all []net.Listener
	for _, file := range sockets.Passed(name) {
		l, err := net.FileListener(file)
		if err != nil {
			return nil, fmt.Errorf("systemd socket %s: %w", name, err)
		}
		all = append(all, l)
	}
	if len(all) > 0 {
		return all, nil
	}
	var config net.ListenConfig
	config.SetMultipathTCP(false) // there is only one path, and plain TCP is cheaper
	for _, at := range addresses {
		l, err := config.Listen(ctx, "tcp", at.String())
		if err != nil {
			for _, l := range all {
				err = errors.Join(err, l.Close())
			}
			return nil, err
		}
		all = append(all, l)
	}
	if len(all) == 0 {
		return nil, fmt.Errorf("systemd passed no socket %q, and no address is given", name)
	}
	return all, nil
}

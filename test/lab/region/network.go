package region

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"strconv"
	"strings"
	"syscall"

	"rekindle/test/fake/cloud"
)

// The region's ports. Each instance has its own address, so it can use the same ports as a real node.
const (
	apiPort  = 4566
	s3Port   = 7070
	imdsPort = 1338 // 80 needs root
)

// network is the VPC, a /16 in 127.0.0.0/8. The APIs listen on its first addresses, which AWS reserves in every VPC.
type network struct{ cidr netip.Prefix }

// claim finds a network that no other lab on this machine uses, and reserves it by listening on its API port. It also checks for other
// listeners, because a killed lab may have left instances behind.
func claim(ctx context.Context) (network, net.Listener, error) {
	var errs []error
	for second := byte(61); second < 250; second++ {
		n := network{netip.PrefixFrom(netip.AddrFrom4([4]byte{127, second, 0, 0}), 16)}
		l, err := new(net.ListenConfig).Listen(ctx, "tcp", n.address(1, apiPort))
		if err == nil {
			taken, err := n.taken()
			if err == nil && taken == "" {
				return n, l, nil
			}
			if err := errors.Join(err, l.Close()); err != nil {
				return network{}, nil, err
			}
			errs = append(errs, fmt.Errorf("somebody listens on %s", taken))
			continue
		}
		if errs = append(errs, err); !errors.Is(err, syscall.EADDRINUSE) {
			break
		}
	}
	return network{}, nil, fmt.Errorf("no free network in 127.0.0.0/8: %w", errors.Join(errs...))
}

// taken returns a listening address in the network other than the API's, or "" if there is none.
func (n network) taken() (string, error) {
	for _, path := range []string{"/proc/net/tcp", "/proc/net/udp"} {
		table, err := os.ReadFile(path)
		if err != nil {
			return "", err
		}
		for _, a := range listeners(string(table)) {
			if n.cidr.Contains(a.Addr()) && a.String() != n.api() {
				return a.String(), nil
			}
		}
	}
	return "", nil
}

// States of listening sockets in /proc/net/tcp and /proc/net/udp (proc_pid_net(5), net/tcp_states.h).
const (
	tcpListen = "0A"
	udpBound  = "07"
)

// listeners parses a socket table with lines like "0: 0400013D:094B 00000000:0000 0A ...". Addresses are in host byte order.
func listeners(table string) []netip.AddrPort {
	var all []netip.AddrPort
	for line := range strings.Lines(table) {
		fields := strings.Fields(line)
		if len(fields) < 4 || fields[3] != tcpListen && fields[3] != udpBound {
			continue
		}
		address, port, _ := strings.Cut(fields[1], ":")
		a, err := strconv.ParseUint(address, 16, 32)
		if err != nil {
			continue // the heading
		}
		p, err := strconv.ParseUint(port, 16, 16)
		if err != nil {
			continue
		}
		var ip [4]byte
		binary.NativeEndian.PutUint32(ip[:], uint32(a))
		all = append(all, netip.AddrPortFrom(netip.AddrFrom4(ip), uint16(p)))
	}
	return all
}

func (n network) address(last byte, port int) string {
	a := n.cidr.Addr().As4()
	a[3] = last
	return fmt.Sprintf("%s:%d", netip.AddrFrom4(a), port)
}

func (n network) api() string { return n.address(1, apiPort) }

func (n network) s3() string { return n.address(2, s3Port) }

func imdsAddress(instance netip.Addr) string { return fmt.Sprintf("%s:%d", instance, imdsPort) }

// subnets returns one subnet for each of three zones.
func (n network) subnets(region string) []cloud.Subnet {
	var all []cloud.Subnet
	for i, zone := range []string{"a", "b", "c"} {
		base := n.cidr.Addr().As4()
		base[2] = byte(16 * i)
		all = append(all, cloud.Subnet{Zone: region + zone, CIDR: netip.PrefixFrom(netip.AddrFrom4(base), 20)})
	}
	return all
}

package discovery

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/miekg/dns"
)

// lookupTimeout bounds one query to one name server.
const lookupTimeout = 2 * time.Second

// Resolver queries the machine's name servers. It bypasses the hosts file, which has the agent's own entries for the cluster's names.
type Resolver struct {
	// Conf is the path of resolv.conf(5).
	Conf string

	port string // of the name servers; "": 53
}

// Lookup returns the sorted addresses of a name. It tries the name servers in order until one answers. NXDOMAIN counts as an answer, and
// is returned as an error.
func (r Resolver) Lookup(ctx context.Context, name string) ([]netip.Addr, error) {
	conf, err := dns.ClientConfigFromFile(r.Conf)
	if err != nil {
		return nil, fmt.Errorf("name servers: %w", err)
	}
	var errs []error
	for _, server := range conf.Servers {
		found, err := queryServer(ctx, net.JoinHostPort(strings.Trim(server, "[]"), cmp.Or(r.port, conf.Port)), dns.Fqdn(name))
		if err == nil || errors.Is(err, errNoSuchName) || ctx.Err() != nil {
			return found, err
		}
		errs = append(errs, err)
	}
	if len(errs) == 0 {
		errs = append(errs, fmt.Errorf("%s lists no name server", r.Conf))
	}
	return nil, errors.Join(errs...)
}

var errNoSuchName = errors.New("no such name")

// queryServer queries one server for A and AAAA records.
func queryServer(ctx context.Context, server, name string) ([]netip.Addr, error) {
	var all []netip.Addr
	for _, kind := range []uint16{dns.TypeA, dns.TypeAAAA} {
		answer, err := exchange(ctx, server, new(dns.Msg).SetQuestion(name, kind))
		if err != nil {
			return nil, fmt.Errorf("%s: %w", server, err)
		}
		if answer.Rcode == dns.RcodeNameError {
			return nil, fmt.Errorf("%s: %s: %w", server, strings.TrimSuffix(name, "."), errNoSuchName)
		}
		if answer.Rcode != dns.RcodeSuccess {
			return nil, fmt.Errorf("%s: %s: %s", server, strings.TrimSuffix(name, "."), dns.RcodeToString[answer.Rcode])
		}
		for _, record := range answer.Answer {
			var ip net.IP
			switch record := record.(type) {
			case *dns.A:
				ip = record.A
			case *dns.AAAA:
				ip = record.AAAA
			}
			if address, ok := netip.AddrFromSlice(ip); ok {
				all = append(all, address.Unmap())
			}
		}
	}
	slices.SortFunc(all, netip.Addr.Compare)
	return slices.Compact(all), nil
}

// exchange sends a query over UDP, and retries over TCP if the answer is truncated.
func exchange(ctx context.Context, server string, question *dns.Msg) (*dns.Msg, error) {
	for _, network := range []string{"udp", "tcp"} {
		client := dns.Client{Net: network, Timeout: lookupTimeout}
		answer, _, err := client.ExchangeContext(ctx, question, server)
		if err != nil {
			return nil, err
		}
		if !answer.Truncated {
			return answer, nil
		}
	}
	return nil, errors.New("the answer is truncated")
}

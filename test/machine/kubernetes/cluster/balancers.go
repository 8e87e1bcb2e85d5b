package cluster

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"rekindle/test/fake/cloud"
	"rekindle/test/machine/region"
)

// hosts is the path of the system's hosts file.
const hosts = "/etc/hosts"

// balancers forwards traffic for the region's load balancers. Each has a VPC address, and its DNS name resolves in this process's mount
// namespace.
type balancers struct {
	region *region.Region
	names  string // the file that is mounted as hosts
	before []byte // original content of hosts
	stop   context.CancelFunc
	checks sync.WaitGroup

	mu        sync.Mutex
	closed    bool
	addresses []netip.Addr
	ports     map[netip.AddrPort]io.Closer
	errs      []error
}

func openBalancers(r *region.Region) (*balancers, error) {
	before, err := os.ReadFile(hosts)
	if err != nil {
		return nil, err
	}
	b := &balancers{region: r, names: filepath.Join(r.Dir, "hosts"), before: before, ports: map[netip.AddrPort]io.Closer{}}
	if err := os.WriteFile(b.names, before, 0o644); err != nil {
		return nil, err
	}
	if err := unix.Mount(b.names, hosts, "", unix.MS_BIND, ""); err != nil {
		return nil, fmt.Errorf("mount %s: %w", hosts, err)
	}
	r.Cloud.Subscribe(cloud.Subscriber{OnBalance: b.follow})
	ctx, stop := context.WithCancel(context.Background())
	b.stop = stop
	b.checks.Go(func() { checkTargets(ctx, r.Cloud) })
	return b, nil
}

// Err returns the load balancer errors so far.
func (b *balancers) Err() error {
	b.mu.Lock()
	defer b.mu.Unlock()
	return errors.Join(b.errs...)
}

func (b *balancers) Close() error {
	b.stop()
	b.checks.Wait()
	b.mu.Lock()
	defer b.mu.Unlock()
	b.closed = true
	b.listen(nil)
	return errors.Join(append(b.errs, unix.Unmount(hosts, unix.MNT_DETACH))...)
}

// follow is called with all load balancers whenever one changes.
func (b *balancers) follow(all []cloud.LoadBalancer) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if !b.closed {
		b.listen(all)
	}
}

// listen serves these load balancers, and no others. The caller holds mu.
func (b *balancers) listen(all []cloud.LoadBalancer) {
	var addresses []netip.Addr
	ports := map[netip.AddrPort]string{} // the types of their load balancers
	names := strings.Builder{}
	names.Write(b.before)
	for _, balancer := range all {
		addresses = append(addresses, balancer.Address)
		fmt.Fprintln(&names, balancer.Address, balancer.DNSName)
		for _, l := range balancer.Listeners {
			ports[netip.AddrPortFrom(balancer.Address, uint16(l.LoadBalancerPort))] = balancer.Type
		}
	}
	for at, port := range b.ports {
		if _, wanted := ports[at]; !wanted {
			b.errs = append(b.errs, port.Close())
			delete(b.ports, at)
		}
	}
	for _, address := range b.addresses {
		if !slices.Contains(addresses, address) {
			b.errs = append(b.errs, b.region.Net.Unassign(address))
		}
	}
	for _, address := range addresses {
		if !slices.Contains(b.addresses, address) {
			b.errs = append(b.errs, b.region.Net.Assign(address))
		}
	}
	for at, kind := range ports {
		if b.ports[at] != nil {
			continue
		}
		port, err := b.open(kind, at)
		if err != nil {
			b.errs = append(b.errs, err)
			continue
		}
		b.ports[at] = port
	}
	b.addresses = addresses
	b.errs = append(b.errs, os.WriteFile(b.names, []byte(names.String()), 0o644)) // in place: it is mounted
}

// dial connects to a healthy instance behind the load balancer at the given address.
func (b *balancers) dial(at netip.AddrPort) (net.Conn, error) {
	for _, balancer := range b.region.Cloud.LoadBalancers() {
		i := slices.IndexFunc(balancer.Listeners, func(l cloud.Listener) bool { return l.LoadBalancerPort == int(at.Port()) })
		if balancer.Address != at.Addr() || i < 0 {
			continue
		}
		rand.Shuffle(len(balancer.Instances), func(i, j int) {
			balancer.Instances[i], balancer.Instances[j] = balancer.Instances[j], balancer.Instances[i]
		})
		for _, id := range balancer.Instances {
			instance := b.region.Cloud.Instance(id)
			if instance == nil || healthy(instance.PrivateIP, balancer.HealthCheck.Target) != nil {
				continue
			}
			server, err := net.DialTimeout("tcp", netip.AddrPortFrom(instance.PrivateIP, uint16(balancer.Listeners[i].InstancePort)).String(), time.Second)
			if err == nil {
				return server, nil
			}
		}
	}
	return nil, errors.New("no healthy instance")
}

// healthy probes an instance on demand, whereas AWS uses the results of recent checks. target is the balancer's health check target.
func healthy(instance netip.Addr, target string) error {
	protocol, port, _ := strings.Cut(target, ":")
	if protocol == "HTTP" || protocol == "HTTPS" {
		return ready(strings.ToLower(protocol) + "://" + instance.String() + ":" + port)
	}
	connection, err := net.DialTimeout("tcp", net.JoinHostPort(instance.String(), port), time.Second)
	if err != nil {
		return err
	}
	return connection.Close()
}

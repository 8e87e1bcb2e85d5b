// Package etcdtest runs real etcd clusters inside a test, set up as on the nodes: with names from the hosts file, production ports, and
// certificates. Only tests import it.
package etcdtest

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"net/netip"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/server/v3/embed"
	"go.uber.org/zap"
	"google.golang.org/grpc"

	"rekindle/agent/etcd/peers"
	"rekindle/agent/pki"
)

// Options configures a cluster. The zero value suits most tests.
type Options struct {
	Plaintext bool                // http instead of https with client certificates
	Quota     int64               // the database quota in bytes; 0: etcd's default
	Configure func(*embed.Config) // adjusts the final configuration each time a member starts
}

// Cluster is a test etcd cluster. It is stopped when the test ends.
type Cluster struct {
	Members []*Member
	TLS     *tls.Config // of a client that the members accept; nil with Plaintext

	t       testing.TB // the test that owns the cluster
	options Options
	token   string // initial cluster token
	certs   *authority
}

// members numbers the members, so that their names are unique in the test binary, like instance IDs.
var members atomic.Int64

// Start starts a cluster of n voters and waits until it has a leader.
func Start(t testing.TB, n int, o Options) *Cluster {
	t.Helper()
	c := newCluster(t, o)
	for range n {
		c.Members = append(c.Members, c.New(t))
	}
	var initial []string
	for _, m := range c.Members {
		initial = append(initial, m.Name+"="+m.PeerURL)
	}
	var group sync.WaitGroup
	for _, m := range c.Members {
		group.Go(func() {
			if err := m.start("new", strings.Join(initial, ",")); err != nil {
				t.Error(err)
			}
		})
	}
	group.Wait()
	if t.Failed() {
		t.FailNow()
	}
	c.Leader(t)
	return c
}

func newCluster(t testing.TB, o Options) *Cluster {
	t.Helper()
	c := &Cluster{t: t, options: o, token: fmt.Sprintf("%016x-g1", rand.Uint64())}
	if o.Plaintext {
		return c
	}
	c.certs = newAuthority(t)
	// Connections within the machine come from 127.0.0.1, and etcd checks where a peer's connection comes from.
	c.certs.issue(t, pki.Spec{CommonName: "member", Names: []string{"*." + domain, "127.0.0.1"}, Usages: []string{pki.Client, pki.Server}})
	client := c.certs.issue(t, pki.Spec{CommonName: "client", Usages: []string{pki.Client}})
	c.TLS = &tls.Config{MinVersion: tls.VersionTLS12, RootCAs: x509.NewCertPool(), Certificates: []tls.Certificate{client}}
	c.TLS.RootCAs.AddCert(c.certs.Certificates[0])
	return c
}

const domain = "main.etcd.internal.demo"

// New returns a member with a name, an address and certificates that has not joined yet. Add it to etcd's member list, then call Join. It
// is stopped when the cluster's test ends, even if t is a subtest.
func (c *Cluster) New(t testing.TB) *Member {
	t.Helper()
	m := &Member{cluster: c, Name: fmt.Sprintf("i-%d", members.Add(1)), Address: Address(t), DataDir: c.t.TempDir()}
	scheme := "https"
	if c.options.Plaintext {
		scheme = "http"
	}
	host := m.Name + "." + domain
	enter(host, netip.MustParseAddr(m.Address))
	m.ClientURL = scheme + "://" + host + ":2379"
	m.PeerURL = scheme + "://" + host + ":2380"
	c.t.Cleanup(m.Stop)
	return m
}

// Endpoints returns the endpoints of all members, running or not.
func (c *Cluster) Endpoints() []peers.Endpoint {
	var all []peers.Endpoint
	for _, m := range c.Members {
		all = append(all, m.Endpoint())
	}
	return all
}

// Client returns a client for all members, running or not. It is closed when the test ends.
func (c *Cluster) Client(t testing.TB) *clientv3.Client {
	t.Helper()
	return c.client(t, c.Members...)
}

func (c *Cluster) client(t testing.TB, to ...*Member) *clientv3.Client {
	t.Helper()
	var urls []string
	for _, m := range to {
		urls = append(urls, m.ClientURL)
	}
	client, err := clientv3.New(clientv3.Config{
		Endpoints: urls, TLS: c.TLS, Logger: zap.NewNop(), DialOptions: []grpc.DialOption{grpc.WithContextDialer(dial)},
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = client.Close() })
	return client
}

func dial(ctx context.Context, address string) (net.Conn, error) {
	return (&net.Dialer{}).DialContext(ctx, "tcp", address)
}

// Leader waits until the running members agree on a leader and returns it.
func (c *Cluster) Leader(t testing.TB) *Member {
	t.Helper()
	deadline := time.Now().Add(30 * time.Second)
	for tick := time.NewTicker(20 * time.Millisecond); ; <-tick.C {
		if leader := c.agreed(); leader != nil {
			tick.Stop()
			return leader
		}
		if time.Now().After(deadline) {
			t.Fatal("no leader within 30 s")
		}
	}
}

func (c *Cluster) agreed() *Member {
	var id uint64
	var leader *Member
	for _, m := range c.Members {
		server := m.server()
		if server == nil {
			continue
		}
		if id == 0 {
			id = server.Lead()
		}
		if server.Lead() != id {
			return nil
		}
		if uint64(server.MemberID()) == id {
			leader = m
		}
	}
	return leader
}

// Address returns a loopback address on which ports 2379 and 2380 are free. It is chosen at random from 127.0.0.0/8, so that parallel
// tests do not collide.
func Address(t testing.TB) string {
	t.Helper()
	for range 100 {
		address := fmt.Sprintf("127.%d.%d.%d", 1+rand.IntN(250), rand.IntN(256), 1+rand.IntN(254))
		if free(address, "2379") && free(address, "2380") {
			return address
		}
	}
	t.Fatal("no free address in 127.0.0.0/8 after 100 attempts")
	return ""
}

// free reports whether nothing listens there. It does not find out by listening: a process that a parallel test forks at that moment
// would inherit the socket, and hold the port until it has started.
func free(address, port string) bool {
	conn, err := net.Dial("tcp", net.JoinHostPort(address, port))
	if err == nil {
		_ = conn.Close()
	}
	return errors.Is(err, syscall.ECONNREFUSED)
}

package move

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"net/url"
	"path"
	"slices"
	"strings"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"rekindle/agent/etcd"
	"rekindle/agent/etcd/peers"
	"rekindle/agent/pki"
	"rekindle/agent/plan/encryption"
	"rekindle/operator/etcd/admin"
)

// certificateLife is how long the command's own certificates are valid.
const certificateLife = time.Hour

// clientTLS signs a client certificate as a master would get it, so that a refusal shows before any master runs.
func clientTLS(a *pki.Authority, groups ...string) (*tls.Config, error) {
	key, err := pki.NewKey(pki.Algorithms[0])
	if err != nil {
		return nil, err
	}
	spec := pki.Spec{CommonName: "rekindle-move", Organizations: groups, Usages: []string{pki.Client}, Life: certificateLife}
	certificate, err := pki.Issue(a, spec, key.Public(), time.Now())
	if err != nil {
		return nil, err
	}

	roots := x509.NewCertPool()
	for _, trusted := range a.Certificates {
		roots.AddCert(trusted)
	}
	own := tls.Certificate{Certificate: [][]byte{certificate.Raw}, PrivateKey: key}
	return &tls.Config{RootCAs: roots, Certificates: []tls.Certificate{own}, MinVersion: tls.VersionTLS12}, nil
}

// Etcd connects to etcd from the operator's machine.
type Etcd struct {
	Authority *pki.Authority    // nil if the store has none
	Addresses map[string]string // IP addresses by member, for host names that do not resolve here
}

// Dial implements etcd.Queries.Dial.
func (e Etcd) Dial(ctx context.Context, endpoints []peers.Endpoint) (*peers.Client, error) {
	o := peers.Options{Endpoints: endpoints}
	if slices.ContainsFunc(endpoints, func(e peers.Endpoint) bool { return strings.HasPrefix(e.URL, "https:") }) {
		if e.Authority == nil {
			return nil, errors.New("the store has no CA for etcd: run `rekindle pki import` first")
		}
		var err error
		if o.TLS, err = clientTLS(e.Authority); err != nil {
			return nil, err
		}
	}
	return peers.Dial(ctx, o)
}

// locate returns the IP address of a member's URL.
func (e Etcd) locate(ctx context.Context, name, text string) (string, error) {
	if address := e.Addresses[name]; address != "" {
		return address, nil
	}
	u, err := url.Parse(text)
	if err != nil {
		return "", err
	}

	found, err := net.DefaultResolver.LookupNetIP(ctx, "ip", u.Hostname())
	if err != nil || len(found) == 0 {
		return "", fmt.Errorf("%s does not resolve here: give --member %s=ADDRESS, or run this on an old master", u.Hostname(), name)
	}
	return slices.MinFunc(found, netip.Addr.Compare).Unmap().String(), nil
}

const trustHint = "etcd must accept certificates of the store's CA on its client port: for kOps, see docs/guides/move-in.md"

// Discover asks one member for the others, and checks that masters could join them all.
func (e Etcd) Discover(ctx context.Context, endpoint string) ([]etcd.Member, error) {
	u, err := url.Parse(endpoint)
	if err != nil || u.Port() == "" || u.Scheme != "https" && u.Scheme != "http" {
		return nil, fmt.Errorf("%q: write a member's client URL, such as https://10.0.1.5:2379", endpoint)
	}
	name, _, _ := strings.Cut(u.Hostname(), ".") // kOps' host names begin with the member's
	address, err := e.locate(ctx, name, endpoint)
	if err != nil {
		return nil, err
	}

	first, err := e.Dial(ctx, []peers.Endpoint{{Name: u.Host, URL: u.Scheme + "://" + u.Host, Address: address}})
	if err != nil {
		return nil, err
	}
	defer first.Close()
	view, err := first.View(ctx)
	if err != nil {
		return nil, fmt.Errorf("%w (%s, and this machine must reach it)", err, trustHint)
	}

	view.Members = slices.DeleteFunc(view.Members, isAgents)
	members, err := admin.ForeignMembers(view, func(name, url string) (string, error) { return e.locate(ctx, name, url) })
	if err != nil {
		return nil, err
	}
	all, err := e.Dial(ctx, (&etcd.Lineage{Members: members}).Endpoints())
	if err != nil {
		return nil, err
	}
	defer all.Close()
	return members, admin.CheckForeignHealth(members, admin.QueryMembers(ctx, all))
}

// isAgents reports whether a member advertises one of the names that agents give theirs.
func isAgents(m peers.Member) bool {
	return slices.ContainsFunc(m.ClientURLs, func(url string) bool {
		return strings.Contains(url, ".etcd.internal.") && strings.HasPrefix(m.Name, "i-")
	})
}

// keyspace reads Kubernetes' keys through one member.
type keyspace struct {
	clientv3.KV
	prefix  string
	version string
}

// openKeyspace picks a healthy voter, and a foreign one if there is any.
func openKeyspace(ctx context.Context, client *peers.Client, members []etcd.Member, prefix string) (*keyspace, error) {
	live := admin.QueryMembers(ctx, client)
	if live.View == nil {
		return nil, fmt.Errorf("etcd: %s", live.Why)
	}

	for _, m := range slices.Concat(slices.DeleteFunc(slices.Clone(members), etcd.Member.IsOurs), members) {
		if health, answers := live.Health[m.Name]; answers && !health.Learner && health.Problem() == "" {
			kv, err := client.Local(m.Endpoint())
			return &keyspace{KV: kv, prefix: prefix, version: health.Version}, err
		}
	}
	return nil, errors.New("etcd: no member is healthy")
}

// apiServers returns the addresses of the API servers that run. Each holds a lease, and gives it up when it is stopped.
func (k *keyspace) apiServers(ctx context.Context) (addresses []string, err error) {
	leases, err := k.Get(ctx, path.Join("/", k.prefix, "masterleases")+"/", clientv3.WithPrefix(), clientv3.WithKeysOnly())
	if err != nil {
		return nil, fmt.Errorf("etcd: %w", err)
	}
	for _, kv := range leases.Kvs {
		addresses = append(addresses, path.Base(string(kv.Key)))
	}
	return addresses, nil
}

// secretsPage is how many Secrets are read at once. Each can be up to 1 MiB.
const secretsPage = 50

// secrets returns one Secret for each provider.
func (k *keyspace) secrets(ctx context.Context) (map[string]encryption.Secret, error) {
	found := map[string]encryption.Secret{}
	below := path.Join("/", k.prefix, "secrets") + "/"
	for from, more := below, true; more; {
		page, err := k.Get(ctx, from, clientv3.WithRange(clientv3.GetPrefixRangeEnd(below)), clientv3.WithLimit(secretsPage))
		if err != nil {
			return nil, fmt.Errorf("etcd: %w", err)
		}
		for _, kv := range page.Kvs {
			found[encryption.ForeignProvider(kv.Value)] = encryption.Secret{Key: kv.Key, Value: kv.Value}
			from = string(kv.Key) + "\x00"
		}
		more = page.More
	}
	return found, nil
}

// Package keyspace inspects etcd on a region's masters: its contents, revision and generation, and how much of it is backed up.
package keyspace

import (
	"context"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"hash"
	"net"
	"os"
	"path/filepath"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"

	"rekindle/agent/etcd"
	"rekindle/agent/etcd/backup"
	"rekindle/agent/store/storekey"
	"rekindle/test/fake/cloud"
	"rekindle/test/lab/node"
	"rekindle/test/lab/region"
)

// Cluster is an etcd cluster of a region.
type Cluster struct {
	Region *region.Region
	Store  string // s3://bucket/prefix
	Name   string // main or events
}

// Names of etcd client certificates, for use with Identity.
const (
	Operator  = "etcd/healthcheck-client"
	APIServer = "apiserver-etcd-client"
)

// Dial returns a client for the members on the given masters, using the first master's Operator certificate. It does not wait for a
// connection.
func (c *Cluster) Dial(masters ...*node.Node) (*clientv3.Client, error) {
	if len(masters) == 0 {
		return nil, errors.New("there is no master to connect to")
	}
	secure, err := Identity(masters[0], Operator)
	if err != nil {
		return nil, err
	}
	return c.DialAs(secure, masters...)
}

// DialAs is like Dial but uses a TLS configuration from Identity.
func (c *Cluster) DialAs(secure *tls.Config, masters ...*node.Node) (*clientv3.Client, error) {
	return clientv3.New(clientv3.Config{
		Endpoints: c.Endpoints(masters...), TLS: secure, DialTimeout: 5 * time.Second, Logger: zap.NewNop(),
	})
}

// Identity returns a TLS configuration with the etcd CA and the named certificate from the node's /etc/kubernetes/pki.
func Identity(n *node.Node, name string) (*tls.Config, error) {
	pki := n.Path("/etc/kubernetes/pki")
	authority, err := os.ReadFile(filepath.Join(pki, "etcd/ca.crt"))
	if err != nil {
		return nil, err
	}
	pair, err := tls.LoadX509KeyPair(filepath.Join(pki, name+".crt"), filepath.Join(pki, name+".key"))
	if err != nil {
		return nil, err
	}
	roots := x509.NewCertPool()
	if !roots.AppendCertsFromPEM(authority) {
		return nil, fmt.Errorf("%s: etcd/ca.crt holds no certificate", n.ID)
	}
	return &tls.Config{RootCAs: roots, Certificates: []tls.Certificate{pair}}, nil
}

// Endpoints returns the client URLs of the members on the given masters.
func (c *Cluster) Endpoints(masters ...*node.Node) []string {
	var all []string
	for _, n := range masters {
		all = append(all, "https://"+c.address(c.Region.Cloud.Instance(n.ID)))
	}
	return all
}

// clientPorts maps each etcd cluster to its client port (docs/reference/ports.md).
var clientPorts = map[string]string{"main": "2379", "events": "2381"}

// address returns the client address of the member on an instance.
func (c *Cluster) address(i *cloud.Instance) string {
	return net.JoinHostPort(i.PrivateIP.String(), clientPorts[c.Name])
}

// State summarises an etcd cluster's contents at a revision.
type State struct {
	Revision int64
	Keys     int
	Bytes    int64
	// Digest covers every key, value and lease ID.
	Digest [sha256.Size]byte
}

// page is the number of keys per read. It keeps responses well below the client's size limit.
const page = 1000

// Read reads every key with a prefix at one revision. The first request is a quorum read.
func Read(ctx context.Context, client *clientv3.Client, prefix string) (State, error) {
	var s State
	sum, end := sha256.New(), clientv3.GetPrefixRangeEnd(prefix)
	for from, more := prefix, true; more; {
		answer, err := client.Get(ctx, from, clientv3.WithRange(end), clientv3.WithLimit(page), clientv3.WithRev(s.Revision))
		if err != nil {
			return s, fmt.Errorf("keys from %q: %w", from, err)
		}
		if s.Revision == 0 {
			s.Revision = answer.Header.Revision
		}
		for _, kv := range answer.Kvs {
			s.Keys++
			s.Bytes += int64(len(kv.Key) + len(kv.Value))
			add(sum, kv.Key, kv.Value, binary.BigEndian.AppendUint64(nil, uint64(kv.Lease)))
			from = string(kv.Key) + "\x00"
		}
		more = answer.More
	}
	sum.Sum(s.Digest[:0])
	return s, nil
}

// add hashes parts with length prefixes, so the encoding is unambiguous.
func add(sum hash.Hash, parts ...[]byte) {
	for _, part := range parts {
		sum.Write(binary.BigEndian.AppendUint64(nil, uint64(len(part)))) //nolint:errcheck // a hash never fails
		sum.Write(part)                                                  //nolint:errcheck // likewise
	}
}

// Lineage reads the lineage record from the store.
func (c *Cluster) Lineage(ctx context.Context) (*etcd.Lineage, error) {
	raw, err := c.Region.ReadStore(ctx, c.Store, storekey.Lineage(c.Name))
	if err != nil {
		return nil, err
	}
	var record etcd.Lineage
	if err := json.Unmarshal(raw, &record); err != nil {
		return nil, fmt.Errorf("%s: %w", storekey.Lineage(c.Name), err)
	}
	return &record, nil
}

// Stored describes a generation's newest backup and its deltas. Reaches is 0 if there is no backup.
type Stored struct {
	Backup  int64 // the revision of the full backup
	Deltas  int
	Reaches int64
	Bytes   int64 // in the store
}

// Stored returns the current backup state of a generation.
func (c *Cluster) Stored(ctx context.Context, generation int) (Stored, error) {
	blobs, err := c.Region.Store(c.Store)
	if err != nil {
		return Stored{}, err
	}
	entries, err := backup.List(ctx, blobs, c.Name)
	if err != nil {
		return Stored{}, err
	}
	newest := backup.Newest(entries, generation)
	if newest == nil || newest.Generation != generation {
		return Stored{}, nil
	}
	return Stored{Backup: newest.Revision, Deltas: len(newest.Deltas), Reaches: newest.Reaches(), Bytes: newest.Stored}, nil
}

// AwaitStored waits until a generation is backed up through revision. It calls tell after each poll.
func (c *Cluster) AwaitStored(ctx context.Context, generation int, revision int64, tell func(Stored)) (Stored, error) {
	for {
		s, err := c.Stored(ctx, generation)
		if err != nil {
			return s, err
		}
		tell(s)
		if s.Reaches >= revision {
			return s, nil
		}
		select {
		case <-ctx.Done():
			return s, fmt.Errorf("the store has etcd %s up to revision %d, not %d: %w", c.Name, s.Reaches, revision, context.Cause(ctx))
		case <-time.After(lookEvery):
		}
	}
}

const (
	lookEvery = 100 * time.Millisecond
	askLimit  = time.Second
)

// AwaitServing waits until a master answers a quorum read, and returns a client for its member. The set of masters may change meanwhile.
func (c *Cluster) AwaitServing(ctx context.Context, masters func() []*node.Node) (*clientv3.Client, error) {
	var last error
	for {
		for _, n := range masters() {
			client, err := c.serving(ctx, n)
			if err == nil {
				return client, nil
			}
			last = err
		}
		select {
		case <-ctx.Done():
			return nil, fmt.Errorf("etcd %s does not serve: %w: %w", c.Name, context.Cause(ctx), last)
		case <-time.After(lookEvery / 4):
		}
	}
}

func (c *Cluster) serving(ctx context.Context, n *node.Node) (*clientv3.Client, error) {
	if !c.listens(ctx, n) { // gRPC backs off for a second after a refused connection
		return nil, fmt.Errorf("%s: etcd does not listen", n.ID)
	}
	client, err := c.Dial(n)
	if err != nil {
		return nil, err
	}
	asking, cancel := context.WithTimeout(ctx, askLimit)
	defer cancel()
	if _, err := client.Get(asking, "\x00", clientv3.WithCountOnly()); err != nil {
		return nil, errors.Join(err, client.Close())
	}
	return client, nil
}

func (c *Cluster) listens(ctx context.Context, n *node.Node) bool {
	i := c.Region.Cloud.Instance(n.ID)
	if i == nil {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, askLimit)
	defer cancel()
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", c.address(i))
	if err != nil {
		return false
	}
	return conn.Close() == nil
}

// Compacted resumes a watch at a revision, like a disconnected client, and returns the compact revision that etcd reports. It returns an
// error if the watch delivers events or times out.
func Compacted(ctx context.Context, client *clientv3.Client, from int64) (int64, error) {
	ctx, cancel := context.WithTimeout(clientv3.WithRequireLeader(ctx), watchLimit)
	defer cancel()
	answer, ok := <-client.Watch(ctx, "\x00", clientv3.WithFromKey(), clientv3.WithRev(from))
	switch {
	case !ok || ctx.Err() != nil:
		return 0, fmt.Errorf("a watch from revision %d gets no answer", from)
	case answer.CompactRevision == 0:
		return 0, fmt.Errorf("a watch from revision %d gets %d events, want `compacted`: %w", from, len(answer.Events), answer.Err())
	}
	return answer.CompactRevision, nil
}

const watchLimit = 10 * time.Second

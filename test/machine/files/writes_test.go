//go:build machine

package files

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"

	"rekindle/agent/etcd/backup"
	"rekindle/agent/store"
	"rekindle/test/machine/region"
)

const (
	keyPrefix = "/drawn/"
	// requestLimit bounds one request to etcd, which a bad file may have stopped.
	requestLimit = 5 * time.Second
	// storedWithin is how long a node may keep a write from the store. An agent that does not start is taken back after 90 s.
	storedWithin = 2 * time.Minute
)

// writes are those that etcd has acknowledged. A draw writes between its steps, so the store has had time for each of them.
type writes struct {
	keys     []string
	revision int64       // of the last
	identity *tls.Config // read once, because a publication may replace the node's certificates
}

// ask runs a request on the node's etcd.
func (c *cluster) ask(ctx context.Context, request func(context.Context, *clientv3.Client) error) error {
	m, err := c.machine()
	if err != nil {
		return err
	}
	identity := c.writes.identity
	if identity == nil {
		if identity, err = readIdentity(m); err != nil {
			return err
		}
	}

	client, err := clientv3.New(clientv3.Config{
		Endpoints: []string{"https://" + net.JoinHostPort(m.PrivateIP.String(), "2379")}, TLS: identity, Logger: zap.NewNop(),
	})
	if err != nil {
		return err
	}
	defer client.Close()

	ctx, cancel := context.WithTimeout(ctx, requestLimit)
	defer cancel()
	if err := request(ctx, client); err != nil {
		return err
	}
	c.writes.identity = identity
	return nil
}

func readIdentity(m *region.Machine) (*tls.Config, error) {
	dir := m.Root + "/etc/kubernetes/pki/etcd/"
	own, errOwn := tls.LoadX509KeyPair(dir+"healthcheck-client.crt", dir+"healthcheck-client.key")
	authority, err := os.ReadFile(dir + "ca.crt")

	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(authority)
	return &tls.Config{Certificates: []tls.Certificate{own}, RootCAs: roots}, errors.Join(errOwn, err)
}

// write puts a key that names the draw's step.
func (c *cluster) write(ctx context.Context, step string) error {
	return c.ask(ctx, func(ctx context.Context, client *clientv3.Client) error {
		answer, err := client.Put(ctx, keyPrefix+step, "")
		if err == nil {
			c.writes.keys, c.writes.revision = append(c.writes.keys, keyPrefix+step), answer.Header.Revision
		}
		return err
	})
}

// lostWrites returns the acknowledged keys that etcd lacks.
func (c *cluster) lostWrites(ctx context.Context) (lost []string, err error) {
	err = c.ask(ctx, func(ctx context.Context, client *clientv3.Client) error {
		answer, err := client.Get(ctx, keyPrefix, clientv3.WithPrefix())
		if err != nil {
			return err
		}

		lost = slices.Clone(c.writes.keys)
		for _, kv := range answer.Kvs {
			lost = slices.DeleteFunc(lost, func(key string) bool { return key == string(kv.Key) })
		}
		return nil
	})
	return lost, err
}

// awaitStored waits until a backup and its deltas reach the last write.
func (c *cluster) awaitStored(ctx context.Context) error {
	objects := store.NewS3(c.S3.Client(), c.name, "")
	return await(ctx, storedWithin, func() error {
		listed, err := backup.List(ctx, objects, "main")
		reaches := func(e backup.Entry) bool { return e.Complete && e.Reaches() >= c.writes.revision }
		if err != nil || c.writes.revision == 0 || slices.ContainsFunc(listed, reaches) {
			return err
		}
		return fmt.Errorf("no backup reaches revision %d", c.writes.revision)
	})
}

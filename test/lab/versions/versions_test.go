// Package versions rescues and restores the data of each supported minor version of etcd, and starts the result with that version.
package versions

import (
	"bytes"
	"context"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"

	"rekindle/agent/config"
	"rekindle/agent/etcd/backup"
	"rekindle/agent/etcd/datadir"
	"rekindle/agent/etcd/etcdtest"
	"rekindle/agent/etcd/restore"
	"rekindle/agent/store"
	"rekindle/test/lab/binaries"
)

var rounds = flag.Int("rounds", 0, "how often each version is rescued and restored")

// cluster is one member. Each round goes on from the data of the last.
type cluster struct {
	*testing.T
	program, version string
	dir, address     string
	written          int64
}

func TestEachVersionStartsItsOwnData(t *testing.T) {
	if *rounds == 0 {
		t.Skip("make test-versions runs it")
	}

	for minor := config.OldestEtcdMinor; minor <= config.NewestEtcdMinor; minor++ {
		program, err := binaries.Etcd(t.Context(), t.TempDir(), minor)
		if err != nil {
			t.Fatal(err)
		}
		t.Run(fmt.Sprint("3.", minor), func(t *testing.T) {
			t.Parallel()
			c := &cluster{T: t, program: program, version: fmt.Sprint("3.", minor), dir: t.TempDir(), address: etcdtest.Address(t)}
			for range *rounds {
				c.rescue()
				c.restore()
			}
			c.serve(func(context.Context, *clientv3.Client) {})
			t.Logf("measured: %d rescues and %[1]d restores kept all %d writes", *rounds, c.written)
		})
	}
}

func (c *cluster) check(err error) {
	c.Helper()
	if err != nil {
		c.Fatalf("after %d writes: %v", c.written, err)
	}
}

// serve starts etcd, counts its keys, writes more, calls then, and kills it. The last writes are usually in the log alone.
func (c *cluster) serve(then func(context.Context, *clientv3.Client)) {
	ctx, cancel := context.WithTimeout(c.Context(), time.Minute)
	defer cancel()
	url, peer := "http://"+c.address+":2379", c.options().PeerURL
	etcd := exec.CommandContext(ctx, c.program, "--name=m", "--data-dir", datadir.Data(c.dir), "--initial-cluster=m="+peer,
		"--listen-client-urls", url, "--advertise-client-urls", url, "--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer,
		"--heartbeat-interval=10", "--election-timeout=100", "--snapshot-count=30", "--log-level=error")
	var said bytes.Buffer
	etcd.Stderr = &said
	c.check(etcd.Start())
	defer func() {
		cancel()
		if err := etcd.Wait(); c.Failed() {
			c.Logf("etcd: %v: %s", err, &said)
		}
	}()

	const redial = 20 * time.Millisecond
	soon := grpc.ConnectParams{Backoff: backoff.Config{BaseDelay: redial, Multiplier: 1, MaxDelay: redial}, MinConnectTimeout: time.Minute}
	client, err := clientv3.New(clientv3.Config{Endpoints: []string{url}, Logger: zap.NewNop(), DialOptions: []grpc.DialOption{grpc.WithConnectParams(soon)}})
	c.check(err)
	defer client.Close()
	found, err := client.Get(ctx, "key/", clientv3.WithPrefix(), clientv3.WithCountOnly())
	c.check(err)
	if found.Count != c.written {
		c.Fatalf("%d keys, want %d", found.Count, c.written)
	}

	for range 7 + c.written%43 {
		_, err := client.Put(ctx, fmt.Sprint("key/", c.written), "value")
		c.check(err)
		c.written++
	}
	then(ctx, client)
}

func (c *cluster) options() restore.Options {
	return restore.Options{
		Dir: datadir.Data(c.dir), Part: datadir.Part(c.dir), Name: "m", PeerURL: "http://" + c.address + ":2380",
		Token: fmt.Sprint(c.written), Bump: restore.Bump, MaxEtcd: c.version,
	}
}

func (c *cluster) rescue() {
	c.serve(func(context.Context, *clientv3.Client) {})
	agent, err := filepath.Abs("../../../bin/rekindle")
	c.check(err)
	db, err := datadir.Extract(c.Context(), c.dir, datadir.Options{Exe: agent})
	c.check(err)

	c.check(os.RemoveAll(datadir.Data(c.dir)))
	_, err = restore.FromFile(c.Context(), db, c.options())
	c.check(err)
}

func (c *cluster) restore() {
	blobs, o := store.NewDir(c.TempDir()), c.options()
	c.serve(func(ctx context.Context, client *clientv3.Client) {
		taker, err := backup.NewTaker(backup.Options{
			Etcd: client, Blobs: blobs, Records: blobs, Cluster: "main", UID: "u", Generation: 1, Member: "m", SpoolDir: c.TempDir(),
			Fence: func(context.Context) error { return nil },
		})
		c.check(err)
		o.Backup, _, err = taker.Take(ctx)
		c.check(err)
	})

	c.check(os.RemoveAll(o.Dir))
	_, err := restore.Restore(c.Context(), blobs, o)
	c.check(err)
}

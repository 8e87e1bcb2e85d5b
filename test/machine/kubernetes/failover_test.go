//go:build kubernetes

package main

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"rekindle/agent/status/reasons"
	"rekindle/internal/sleep"
	"rekindle/test/fake/cloud"
	lab "rekindle/test/lab/region"
	"rekindle/test/machine/kubernetes/cluster"
	"rekindle/test/machine/region"
	"rekindle/test/storm/witness"
	"rekindle/test/storm/witness/wait"
)

// replicaLag is the longest that a write takes to reach the replica.
const replicaLag = 10 * time.Second

// disaster is what the second region knows of the first.
type disaster struct {
	options cluster.Options
	replica string // a directory
	key     *cloud.Key
	uid     string // of the Deployment
	seen    witness.Testimony
	lost    time.Time
	stop    func() error // ends the replication
}

// TestFailover follows docs/guides/failover.md. The authorities and the Secrets are under a multi-Region key.
func TestFailover(t *testing.T) {
	d := &disaster{options: options, replica: filepath.Join(options.Dir, "replica")}
	if !t.Run("cn-north-1", func(t *testing.T) {
		life(t, d.options, []step{
			{"two nodes are Ready", bootLimit, d.launch},
			{"a Deployment of six serves", time.Minute, deploy},
			{"Secrets are encrypted", 2 * time.Minute, d.prepare},
			{"the region is lost under load", 2 * time.Minute, d.lose},
		})
	}) {
		return
	}

	d.options.Replica = true
	t.Run("cn-northwest-1", func(t *testing.T) {
		life(t, d.options, []step{
			{"the replica has what arrived", 3 * time.Minute, func(ctx context.Context, w *world) error { return w.Fill(ctx, d.replica) }},
			{"the cluster fails over", bootLimit, d.failOver},
			{"it has the writes up to the replica's lag", time.Minute, d.count},
			{"the Secrets are readable", time.Minute, func(ctx context.Context, w *world) error { return w.under(ctx, d.key) }},
			{"pods find Services by name", 3 * time.Minute, names},
			{"the master warns of the old store", time.Minute, unfenced},
			{"a rollback needs the backup's key", 2 * time.Minute, d.rollBackWithoutKey},
			{"a clone goes without load balancers and volumes", 3 * time.Minute, restoreAsClone},
		})
	})
}

func (d *disaster) launch(ctx context.Context, w *world) error {
	d.key = w.Cloud.CreateMultiRegionKey()
	d.key.Allow(lab.MasterProfile, "Encrypt", "Decrypt")
	d.options = encryptWith(d.options, d.key)
	d.options.Config = fmt.Sprintf("pki: {kmsKey: %q, seal: true}\n", d.key.ARN)
	if err := w.Change(ctx, d.options, ""); err != nil {
		return err
	}

	replicating, cancel := context.WithCancel(context.WithoutCancel(ctx))
	done := make(chan error, 1)
	go func() { done <- w.Replicate(replicating, d.replica, replicaLag) }()
	d.stop = sync.OnceValue(func() error { cancel(); return <-done })
	return launch(1, 1)(ctx, w)
}

func (d *disaster) prepare(ctx context.Context, w *world) (err error) {
	if d.uid, err = w.Kubectl(ctx, "get", "deployment/web", "-o", "jsonpath={.metadata.uid}"); err != nil {
		return err
	}
	_, err = w.Kubectl(ctx, "create", "secret", "generic", "password", "--from-literal=of=alice")
	return errors.Join(err, w.under(ctx, d.key))
}

func (d *disaster) lose(ctx context.Context, w *world) (err error) {
	d.seen, err = w.witnessed(ctx, w.Outsiders(), func(ctx context.Context) error { return sleep.For(ctx, 4*replicaLag) })
	d.lost = time.Now()
	return errors.Join(err, d.stop())
}

func (d *disaster) failOver(ctx context.Context, w *world) error {
	replica := w.Cloud.ReplicateKey(d.key)
	replica.Allow(lab.MasterProfile, "Encrypt", "Decrypt")
	if err := wait.Until(ctx, d.lost.Add(30*time.Second)); err != nil { // or the command takes the old cluster for alive
		return err
	}

	start := time.Now()
	said, err := w.Command(ctx, "etcd", "failover", region.ReplicaStore, "--yes")
	if err != nil {
		return err
	}
	w.Log(said)
	if err := w.Launch(1, 1); err != nil {
		return err
	}

	if err := w.Await(ctx, "the API", func(ctx context.Context) error {
		uid, err := w.Kubectl(ctx, "get", "deployment/web", "-o", "jsonpath={.metadata.uid}", "--request-timeout=3s")
		if err == nil && uid != d.uid {
			err = fmt.Errorf("the Deployment was %s and is %s", d.uid, uid)
		}
		return err
	}); err != nil {
		return err
	}
	w.Logf("measured: the API returns the same objects %s after the command began", time.Since(start).Round(100*time.Millisecond))
	if err := w.Await(ctx, "only the new nodes", func(ctx context.Context) error { return w.NodesReady(ctx, 2) }); err != nil {
		return err
	}
	w.Logf("measured: both nodes are Ready after %s", time.Since(start).Round(100*time.Millisecond))
	return nil
}

// count checks that the loss is within the lag.
func (d *disaster) count(ctx context.Context, w *world) error {
	lost, err := w.lost(ctx, d.seen)
	if err != nil || len(lost) == 0 {
		return err
	}

	loss := d.lost.Sub(lost[0].To)
	w.Logf("measured: %d of %d acknowledged writes are lost, those of the last %s", len(lost), len(d.seen.Beyond(0)), loss.Round(time.Second))
	if loss > 2*replicaLag {
		return errors.New("more is lost than the replica's lag explains")
	}
	return nil
}

func unfenced(ctx context.Context, w *world) error {
	return w.Await(ctx, "the warning", func(context.Context) error {
		if warned := w.warned(reasons.EtcdOldStoreUnfenced); len(warned) != 1 || !strings.HasSuffix(warned[0], region.Store) {
			return fmt.Errorf("%q", warned)
		}
		return nil
	})
}

func (d *disaster) rollBackWithoutKey(ctx context.Context, w *world) error {
	master := w.of("master")[0]
	said, err := master.Run(ctx, "rekindle", "etcd", "snapshot")
	id := regexp.MustCompile(`backup (\S+):`).FindStringSubmatch(said)
	if err != nil || id == nil {
		return fmt.Errorf("no backup in %q: %w", said, err)
	}

	defer w.Cloud.Faults().Add(cloud.Fault{Service: "kms", Action: "Decrypt", Do: cloud.Deny}).Remove()
	said, err = master.Run(ctx, "rekindle", "etcd", "rollback", id[1], "--yes")
	if err == nil || !strings.Contains(said+err.Error(), "its Secrets cannot be read") {
		return fmt.Errorf("the rollback said %q: %w", said, err)
	}
	w.Log(err)
	return nil
}

//go:build kubernetes

package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"rekindle/agent/config"
	"rekindle/agent/kube"
	"rekindle/agent/pki"
	"rekindle/agent/status/reasons"
	"rekindle/internal/sleep"
	"rekindle/test/fake/cloud"
	lab "rekindle/test/lab/region"
	"rekindle/test/machine/kubernetes/cluster"
	"rekindle/test/machine/region"
)

// newKey makes a KMS key that masters may use.
func (w *world) newKey() *cloud.Key {
	key := w.Cloud.CreateKey()
	key.Allow(lab.MasterProfile, "Encrypt", "Decrypt")
	return key
}

// encryptWith adds the KMS keys of Secrets to a configuration. nil is none.
func encryptWith(o cluster.Options, keys ...*cloud.Key) cluster.Options {
	var all []string
	for _, key := range keys {
		if key == nil {
			all = append(all, config.Unencrypted)
		} else {
			all = append(all, fmt.Sprintf("%q", key.ARN))
		}
	}
	o.Kubernetes = ", encryptionKeys: [" + strings.Join(all, ", ") + "]"
	return o
}

// under awaits that etcd has all Secrets under a key, and that one that was made before is readable.
func (w *world) under(ctx context.Context, key *cloud.Key) error {
	name := config.Unencrypted
	if key != nil {
		name = key.ARN
	}
	return w.Await(ctx, "all Secrets under "+name, func(ctx context.Context) error {
		err := errors.New("there is no master")
		for _, m := range w.Machines() {
			if m.Group == "master" && m.Up() == nil {
				err = allUnder(ctx, m, name)
			}
		}
		if err != nil {
			return err
		}
		said, err := w.Kubectl(ctx, "get", "secret/password", "-o", "jsonpath={.data.of}")
		if err == nil && said != "YWxpY2U=" {
			err = fmt.Errorf("the Secret has %q", said)
		}
		return err
	})
}

// etcdOf connects to a master's etcd as its API server does.
func etcdOf(ctx context.Context, m *region.Machine) (*clientv3.Client, error) {
	const pair = "/etc/kubernetes/pki/apiserver-etcd-client"
	secure, err := pki.ClientTLS(func(path string) ([]byte, error) { return os.ReadFile(m.Path(path)) }, pair+".crt", pair+".key", "/etc/kubernetes/pki/etcd/ca.crt")
	if err != nil {
		return nil, err
	}
	return clientv3.New(clientv3.Config{Context: ctx, Endpoints: []string{"https://" + net.JoinHostPort(m.PrivateIP.String(), "2379")}, TLS: secure})
}

// allUnder reads what a master's etcd has, as somebody would who has a disk or a backup.
func allUnder(ctx context.Context, m *region.Machine, key string) error {
	client, err := etcdOf(ctx, m)
	if err != nil {
		return err
	}
	answer, err := client.Get(ctx, "/registry/secrets/", clientv3.WithPrefix())
	if err = errors.Join(err, client.Close()); err != nil {
		return err
	}
	var others []error
	for _, kv := range answer.Kvs {
		if encrypted := bytes.HasPrefix(kv.Value, []byte("k8s:enc:")); encrypted == (key == config.Unencrypted) || encrypted && !bytes.Contains(kv.Value, []byte(key)) {
			others = append(others, fmt.Errorf("%s begins with %.40q", kv.Key, kv.Value))
		}
	}
	if len(answer.Kvs) == 0 {
		return errors.New("there are no Secrets")
	}
	return errors.Join(others...)
}

// TestEncryption has a cluster that lives encrypt its Secrets, change their key, do without KMS for a while, and decrypt them. Every API server is asked
// for all Secrets meanwhile, and never has one that it cannot read.
func TestEncryption(t *testing.T) {
	o := options
	o.Config = "timeouts: {resync: 15s}\n"
	var first, second *cloud.Key
	change := func(keys func(w *world) []*cloud.Key) func(context.Context, *world) error {
		return func(ctx context.Context, w *world) error {
			all := keys(w)
			return whileRead(ctx, w, func() error { return errors.Join(w.Change(ctx, encryptWith(o, all...), ""), w.under(ctx, all[0])) })
		}
	}
	life(t, o, []step{
		{"four nodes are Ready", 2 * bootLimit, launch(3, 1)},
		{"Secrets are encrypted", 10 * time.Minute, change(func(w *world) []*cloud.Key {
			if _, err := w.Kubectl(t.Context(), "create", "secret", "generic", "password", "--from-literal=of=alice"); err != nil {
				w.Error(err)
			}
			first = w.newKey()
			return []*cloud.Key{first}
		})},
		{"a key that masters may not use is refused", 3 * time.Minute, func(ctx context.Context, w *world) error {
			return whileRead(ctx, w, func() error { return refusedKey(ctx, w, o, first) })
		}},
		{"they get another key", 5 * time.Minute, change(func(w *world) []*cloud.Key {
			second = w.newKey()
			return []*cloud.Key{second, first}
		})},
		{"KMS is silent for five minutes", 10 * time.Minute, func(ctx context.Context, w *world) error { return withoutKMS(ctx, w, second) }},
		{"Secrets are decrypted", 5 * time.Minute, change(func(*world) []*cloud.Key { return []*cloud.Key{nil, second, first} })},
		{"the setting is removed", 15 * time.Minute, func(ctx context.Context, w *world) error {
			return whileRead(ctx, w, func() error { return removeSetting(ctx, w, o) })
		}},
	})
}

// refusedKey publishes a key whose policy leaves the masters out. They warn, and keep encrypting with the old one.
func refusedKey(ctx context.Context, w *world, o cluster.Options, old *cloud.Key) error {
	if err := w.Change(ctx, encryptWith(o, w.Cloud.CreateKey(), old), ""); err != nil {
		return err
	}
	err := w.Await(ctx, "three warnings", func(context.Context) error {
		warned := w.warned(reasons.ChangeRefused)
		if len(warned) != 3 {
			return fmt.Errorf("%q", warned)
		}
		w.Logf("measured: the masters warn: %s", warned[0])
		return nil
	})
	if err == nil {
		_, err = w.Kubectl(ctx, "create", "secret", "generic", "refused", "--from-literal=of=carol")
	}
	return errors.Join(err, w.under(ctx, old))
}

// removeSetting publishes a configuration without keys as soon as `rekindle publish` accepts it, and waits until all masters run without the plugin.
func removeSetting(ctx context.Context, w *world, o cluster.Options) error {
	for err := w.Change(ctx, o, ""); err != nil; err = w.Change(ctx, o, "") {
		if !strings.Contains(err.Error(), "Secrets may still be encrypted") || sleep.For(ctx, 15*time.Second) != nil {
			return err
		}
	}
	return w.Await(ctx, "masters without the plugin", func(ctx context.Context) error {
		for _, m := range w.Machines() {
			if _, err := m.Run(ctx, "sh", "-c", "! systemctl is-active rekindle-kms && ! grep encryption /etc/kubernetes/manifests/* && rekindle status"); err != nil {
				return err
			}
		}
		return w.under(ctx, nil)
	})
}

// whileRead asks every master for all Secrets while something is done. What an API server that restarts does not answer does not count.
func whileRead(ctx context.Context, w *world, do func() error) error {
	kubeconfig, err := w.Kubeconfig()
	if err != nil {
		return err
	}
	reading, stop := context.WithCancel(ctx)
	var running sync.WaitGroup
	var mu sync.Mutex
	asked, refused := 0, []error(nil)
	for _, m := range w.Machines() {
		if m.Group != "master" {
			continue
		}
		client, err := kube.Open(kube.Options{Kubeconfig: kubeconfig, Server: "https://" + net.JoinHostPort(m.PrivateIP.String(), "6443")})
		if err != nil {
			stop()
			return err
		}
		running.Go(func() {
			for ; reading.Err() == nil; time.Sleep(100 * time.Millisecond) {
				_, err := kube.List[corev1.Secret](reading, client, kube.Secrets, "", metav1.ListOptions{})
				mu.Lock()
				if asked++; apierrors.IsInternalError(err) {
					refused = append(refused, fmt.Errorf("%s: %w", m.ID, err))
				}
				mu.Unlock()
			}
		})
	}
	err = do()
	stop()
	running.Wait()
	w.Logf("measured: all Secrets were read %d times, %d of them in vain", asked, len(refused))
	return errors.Join(append(refused, err)...)
}

// withoutKMS silences KMS for longer than an API server tolerates errors of its plugin. New Secrets are still encrypted.
func withoutKMS(ctx context.Context, w *world, key *cloud.Key) error {
	// Switching keys needs KMS, and each API server caches its plugin's status for 20 seconds (kmsPluginHealthzPositiveTTL).
	if err := sleep.For(ctx, time.Minute); err != nil {
		return err
	}
	defer w.Cloud.Faults().Add(cloud.Fault{Service: "kms", Do: cloud.BlackHole}).Remove()
	err := whileRead(ctx, w, func() error {
		select {
		case <-time.After(5 * time.Minute):
		case <-ctx.Done():
			return ctx.Err()
		}
		_, err := w.Kubectl(ctx, "create", "secret", "generic", "without-kms", "--from-literal=of=bob")
		return errors.Join(err, w.NodesReady(ctx, 4))
	})
	if err != nil {
		return err
	}
	warned := strings.Join(w.warned(reasons.HealthCheckFailed), "\n")
	w.Logf("measured: the masters warn: %s", warned)
	if strings.Count(warned, "kms:Encrypt with "+key.ARN) != 3 {
		return fmt.Errorf("not three masters warn of the key: %q", warned)
	}
	return w.under(ctx, key)
}

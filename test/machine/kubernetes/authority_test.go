//go:build kubernetes

package main

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"rekindle/test/machine/region"
	"rekindle/test/storm/witness/wait"
)

// TestAuthority follows docs/guides/replace-ca.md on three masters: first for imported authorities that expire, then for one that has leaked.
func TestAuthority(t *testing.T) {
	o := options
	o.Config = "timeouts: {resync: 15s}\n"
	var expiry time.Time
	life(t, o, []step{
		{"four nodes are Ready", 2 * bootLimit, func(ctx context.Context, w *world) error {
			expiry = time.Now().Add(4 * time.Minute)
			return errors.Join(w.importAuthorities(ctx, expiry), launch(3, 1)(ctx, w))
		}},
		{"a Deployment of six serves", 2 * time.Minute, deploy},
		{"the authorities expire", 5 * time.Minute, func(ctx context.Context, w *world) error {
			if err := wait.Until(ctx, expiry.Add(20*time.Second)); err != nil {
				return err
			}
			if out, err := w.Kubectl(ctx, "get", "nodes"); err == nil {
				return fmt.Errorf("kubectl still works: %s", out)
			}
			return nil
		}},
		{"they are replaced", 10 * time.Minute, func(ctx context.Context, w *world) error {
			for _, name := range []string{"etcd", "kubernetes"} {
				if err := w.rotate(ctx, name, "begin", "promote", "finish"); err != nil {
					return err
				}
			}
			return w.recovered(ctx)
		}},
		{"pods find Services by name", 3 * time.Minute, names},
		{"a leaked authority is replaced", 15 * time.Minute, leak},
		{"pods still find Services by name", 3 * time.Minute, names},
	})
}

// importAuthorities imports a directory of kubeadm whose two authorities are ten years old.
func (w *world) importAuthorities(ctx context.Context, expiry time.Time) error {
	dir := w.TempDir()
	for _, name := range []string{"ca", "etcd/ca"} {
		if err := writeAuthority(filepath.Join(dir, name), expiry); err != nil {
			return err
		}
	}
	_, err := w.Command(ctx, "pki", "import", dir, region.Store, "--cluster", region.Cluster, "--only", "kubernetes,etcd", "--new-cluster")
	return err
}

func writeAuthority(path string, expiry time.Time) error {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return err
	}
	template := &x509.Certificate{
		Subject: pkix.Name{CommonName: filepath.Base(filepath.Dir(path))}, NotBefore: expiry.AddDate(-10, 0, 0), NotAfter: expiry,
		IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign | x509.KeyUsageDigitalSignature,
	}
	certificate, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		return err
	}
	private, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return err
	}

	return errors.Join(os.MkdirAll(filepath.Dir(path), 0o755),
		os.WriteFile(path+".crt", pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certificate}), 0o600),
		os.WriteFile(path+".key", pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: private}), 0o600))
}

func (w *world) rotate(ctx context.Context, authority string, steps ...string) error {
	for _, step := range steps {
		if _, err := w.Command(ctx, "pki", "rotate", region.Store, step, authority, "--force"); err != nil {
			return err
		}
	}
	return nil
}

// recovered waits until every API server serves the old data with new certificates, and the kubelets answer.
func (w *world) recovered(ctx context.Context) error {
	return w.Await(ctx, "all nodes", func(ctx context.Context) error {
		if err := errors.Join(os.RemoveAll(filepath.Join(w.Dir, "kubeconfig")), agentsReady(w.Machines())); err != nil {
			return err
		}
		for _, m := range w.of("master") {
			if _, err := w.Kubectl(ctx, "--server=https://"+m.PrivateIP.String()+":6443", "logs", "deployment/web"); err != nil {
				return err
			}
		}
		return w.NodesReady(ctx, 4)
	})
}

// leak replaces the kubernetes authority. Afterwards no master accepts an administrator of the old one.
func leak(ctx context.Context, w *world) error {
	stolen := filepath.Join(w.TempDir(), "kubeconfig")
	data, err := os.ReadFile(filepath.Join(w.Dir, "kubeconfig"))
	if err = errors.Join(err, os.WriteFile(stolen, data, 0o600)); err != nil {
		return err
	}
	if err := w.rotate(ctx, "kubernetes", "begin", "promote", "finish"); err != nil {
		return err
	}

	if err := w.Await(ctx, "refusals", func(ctx context.Context) error {
		for _, m := range w.of("master") {
			if _, err := w.Kubectl(ctx, "--kubeconfig="+stolen, "--server=https://"+m.PrivateIP.String()+":6443", "--insecure-skip-tls-verify",
				"get", "nodes"); err == nil {
				return fmt.Errorf("%s accepts the old certificate", m.ID)
			}
		}
		return nil
	}); err != nil {
		return err
	}
	return w.recovered(ctx)
}

//go:build kubernetes

// Package addons tests add-ons against a real Kubernetes API server.
package addons

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"k8s.io/client-go/rest"

	"rekindle/agent/etcd/etcdtest"
	"rekindle/agent/kube"
)

// program is the environment variable with the path of a multi-call Kubernetes binary.
const program = "REKINDLE_KUBERNETES"

const token = "administrator"

// serve starts etcd and an API server on loopback, for one test.
func serve(t *testing.T) *kube.Client {
	t.Helper()
	binary := os.Getenv(program)
	if binary == "" {
		t.Fatalf("%s is not set: run make test-addons", program)
	}
	dir := t.TempDir()
	server := filepath.Join(dir, "kube-apiserver")
	if err := os.Symlink(binary, server); err != nil {
		t.Fatal(err)
	}
	etcd := etcdtest.Start(t, 1, etcdtest.Options{Plaintext: true}).Members[0]
	write(t, filepath.Join(dir, "tokens.csv"), []byte(token+`,admin,admin,"system:masters"`+"\n"))
	write(t, filepath.Join(dir, "sa.key"), accountKey(t))
	address := etcdtest.Address(t)

	command := exec.Command(server, "--etcd-servers=http://"+address2379(etcd.Address), "--bind-address="+address, "--advertise-address=192.0.2.1", // never dialed
		"--secure-port=6443", "--cert-dir="+filepath.Join(dir, "certs"), "--token-auth-file="+filepath.Join(dir, "tokens.csv"),
		"--authorization-mode=RBAC", "--service-cluster-ip-range=100.64.0.0/13", "--service-account-issuer=https://kubernetes.default.svc",
		"--service-account-key-file="+filepath.Join(dir, "sa.key"), "--service-account-signing-key-file="+filepath.Join(dir, "sa.key"))
	log, err := os.Create(filepath.Join(dir, "log"))
	if err != nil {
		t.Fatal(err)
	}
	command.Stdout, command.Stderr = log, log
	command.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	if err := command.Start(); err != nil {
		t.Fatal(err)
	}
	config := &rest.Config{Host: "https://" + net.JoinHostPort(address, "6443"), BearerToken: token,
		TLSClientConfig: rest.TLSClientConfig{Insecure: true}, QPS: 200, Burst: 400}
	client, err := kube.New(config)
	if err != nil {
		t.Fatal(err)
	}
	ended := make(chan error, 1)
	go func() { ended <- command.Wait() }()
	t.Cleanup(func() {
		_ = command.Process.Kill()
		t.Log("the API server ended:", <-ended)
		if text, err := os.ReadFile(log.Name()); t.Failed() && err == nil {
			t.Logf("the API server said last:\n%s", text[max(0, len(text)-4000):])
		}
	})
	awaitReady(t, client, ended)
	return client
}

func address2379(host string) string { return net.JoinHostPort(host, "2379") }

// awaitReady waits until the API server has created the kube-system namespace and its own Service. Until then it has no range of
// Service addresses, and answers "range is full".
func awaitReady(t *testing.T, client *kube.Client, ended chan error) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	tick := time.NewTicker(200 * time.Millisecond)
	defer tick.Stop()
	for {
		_, err := client.Resource(namespaces).Get(ctx, "kube-system", getOptions)
		if err == nil {
			_, err = client.Resource(kube.Services).Namespace("default").Get(ctx, "kubernetes", getOptions)
		}
		if err == nil {
			return
		}
		select {
		case <-tick.C:
		case err := <-ended:
			ended <- err
			t.Fatalf("the API server ended: %v", err)
		case <-ctx.Done():
			t.Fatalf("the API server is not ready: %v", err)
		}
	}
}

func write(t *testing.T, path string, data []byte) {
	t.Helper()
	if err := os.WriteFile(path, data, 0o600); err != nil {
		t.Fatal(err)
	}
}

// accountKey returns a key for signing service account tokens.
func accountKey(t *testing.T) []byte {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	data, err := x509.MarshalECPrivateKey(key)
	if err != nil {
		t.Fatal(err)
	}
	return pem.EncodeToMemory(&pem.Block{Type: "EC PRIVATE KEY", Bytes: data})
}

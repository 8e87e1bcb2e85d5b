package kubeconfig

import (
	"crypto/tls"
	"crypto/x509"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	api "k8s.io/client-go/tools/clientcmd/api/v1"
	"sigs.k8s.io/yaml"

	"rekindle/agent/pki"
)

// alice returns a user's entry for a cluster, and the new CA that signed it.
func alice(t *testing.T, cluster string) (Entry, *pki.Authority) {
	t.Helper()
	authority, err := pki.New(pki.Kubernetes, "ECDSA-P256", time.Hour, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	certificate, key, _, err := pki.IssueUser(authority, "alice", []string{"developers"}, time.Minute, "ECDSA-P256")
	if err != nil {
		t.Fatal(err)
	}
	return Entry{Cluster: cluster, User: "alice", Server: "https://10.0.0.4:6443", CA: authority.CertificatePEM(), Certificate: certificate, Key: key}, authority
}

const others = `apiVersion: v1
kind: Config
current-context: minikube
clusters:
- {name: minikube, cluster: {server: "https://192.168.49.2:8443", certificate-authority: /ca.crt}}
contexts:
- {name: minikube, context: {cluster: minikube, user: minikube}}
- {name: alice@prod, context: {cluster: prod, user: alice@prod, namespace: shop}}
users:
- name: minikube
  user: {exec: {apiVersion: client.authentication.k8s.io/v1, command: aws, args: [eks], interactiveMode: Never}}
- {name: alice@prod, user: {token: old}}
`

// Merge replaces an entry of the same name and preserves the rest of the kubeconfig.
func TestMerge(t *testing.T) {
	entry, _ := alice(t, "prod")
	for name, file := range map[string]string{
		"as kubectl writes it": others,
		"saved by Windows":     "\ufeff" + strings.ReplaceAll(others, "\n", "\r\n"),
	} {
		merged, err := entry.Merge([]byte(file))
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		again, err := entry.Merge(merged)
		if err != nil || string(again) != string(merged) {
			t.Errorf("%s: a second time it changes: %v", name, err)
		}
		var c api.Config
		if err := yaml.UnmarshalStrict(merged, &c); err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		if len(c.Clusters) != 2 || len(c.Contexts) != 2 || len(c.AuthInfos) != 2 || c.CurrentContext != "alice@prod" {
			t.Errorf("%s:\n%s", name, merged)
		}
		if c.AuthInfos[0].AuthInfo.Exec.Command != "aws" || c.AuthInfos[1].AuthInfo.Token != "" || c.Contexts[1].Context.Namespace != "shop" {
			t.Errorf("%s:\n%s", name, merged)
		}
	}
	for _, bad := range []string{"certificate: of somebody\n", "- a list\n", "clusters: [\n"} {
		if merged, err := entry.Merge([]byte(bad)); err == nil {
			t.Errorf("%q became\n%s", bad, merged)
		}
	}
}

// An IAM login puts no secret in the file.
func TestIAM(t *testing.T) {
	merged, err := Entry{Cluster: "prod", User: "iam", Server: "https://10.0.0.4:6443", IAM: "cn-north-1"}.Merge(nil)
	if err != nil {
		t.Fatal(err)
	}
	var c api.Config
	if err := yaml.UnmarshalStrict(merged, &c); err != nil {
		t.Fatal(err)
	}
	login := c.AuthInfos[0].AuthInfo
	if login.Exec == nil || strings.Join(login.Exec.Args, " ") != "--region cn-north-1 --output json eks get-token --cluster-name prod" ||
		len(login.ClientKeyData) > 0 || strings.Contains(string(merged), "client-key") {
		t.Errorf("%s", merged)
	}
}

// Write makes the file private, preserves a symlink to it, and refuses to overwrite a file that it cannot fully parse.
func TestWrite(t *testing.T) {
	entry, _ := alice(t, "prod")
	dir := t.TempDir()
	real, link := filepath.Join(dir, "real"), filepath.Join(dir, "link")
	if err := os.WriteFile(real, []byte(others), 0o644); err != nil {
		t.Fatal(err)
	}
	if err := os.Symlink("real", link); err != nil {
		t.Fatal(err)
	}
	for _, path := range []string{link, filepath.Join(dir, "new", "config")} {
		if err := entry.Write(path); err != nil {
			t.Fatal(err)
		}
		info, err := os.Stat(path)
		if err != nil || info.Mode().Perm() != 0o600 {
			t.Errorf("%s: %v, %v", path, info.Mode(), err)
		}
	}
	if to, err := os.Readlink(link); to != "real" {
		t.Errorf("the link leads to %q, %v", to, err)
	}
	if text, err := os.ReadFile(real); err != nil || !strings.Contains(string(text), "minikube") {
		t.Errorf("%s, %v", text, err)
	}

	if err := os.WriteFile(real, []byte("notes: mine\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := entry.Write(real); err == nil || !strings.Contains(err.Error(), "kubectl config view") {
		t.Errorf("of a file that is no kubeconfig: %v", err)
	}
	if text, err := os.ReadFile(real); string(text) != "notes: mine\n" {
		t.Errorf("%q, %v", text, err)
	}
	if err := os.WriteFile(real+".lock", nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if err := entry.Write(real); err == nil || !strings.Contains(err.Error(), "delete the lock") {
		t.Errorf("while another program writes: %v", err)
	}
	if left, err := filepath.Glob(dir + "/.*"); len(left) > 0 {
		t.Errorf("%v, %v", left, err)
	}
}

// Reach returns the first server that accepts the certificate, however the others fail.
func TestReach(t *testing.T) {
	entry, authority := alice(t, "prod")
	key, err := pki.NewKey("ECDSA-P256")
	if err != nil {
		t.Fatal(err)
	}
	certificate, err := pki.Issue(authority, pki.Spec{CommonName: "kube-apiserver", Names: []string{"127.0.0.1"}, Usages: []string{pki.Server}, Life: time.Minute},
		key.Public(), time.Now())
	if err != nil {
		t.Fatal(err)
	}
	clients := x509.NewCertPool()
	clients.AddCert(authority.Certificates[0])
	serve := func(answer http.HandlerFunc) string {
		server := httptest.NewUnstartedServer(answer)
		server.TLS = &tls.Config{ClientAuth: tls.RequireAndVerifyClientCert, ClientCAs: clients,
			Certificates: []tls.Certificate{{Certificate: [][]byte{certificate.Raw}, PrivateKey: key}}}
		server.StartTLS()
		t.Cleanup(server.Close)
		return server.URL
	}
	var asked string
	good := serve(func(_ http.ResponseWriter, r *http.Request) {
		asked = r.TLS.PeerCertificates[0].Subject.String() + " " + r.URL.Path
	})
	starting := serve(func(w http.ResponseWriter, _ *http.Request) {
		http.Error(w, "etcd is not there", http.StatusInternalServerError)
	})
	other := httptest.NewTLSServer(http.NotFoundHandler()) // its certificate is from another CA
	t.Cleanup(other.Close)
	gone := httptest.NewTLSServer(nil)
	gone.Close()

	got, err := entry.Reach(t.Context(), []string{gone.URL, starting, other.URL, good, gone.URL})
	if got != good || err != nil || asked != "CN=alice,O=developers /version" {
		t.Errorf("%q, %v; asked by %q", got, err, asked)
	}
	_, err = entry.Reach(t.Context(), []string{gone.URL, starting, other.URL})
	for _, says := range []string{gone.URL + ": ", "connection refused", "500 Internal Server Error: etcd is not there", "unknown authority"} {
		if err == nil || !strings.Contains(err.Error(), says) {
			t.Errorf("%v: it does not say %q", err, says)
		}
	}
}

func TestServer(t *testing.T) {
	for typed, want := range map[string]string{
		"10.0.0.4":                     "https://10.0.0.4:6443",
		"127.0.0.1:8443":               "https://127.0.0.1:8443",
		"[fd00::4]":                    "https://[fd00::4]:6443",
		"https://api.example.com/":     "https://api.example.com",
		"https://proxy.example.com/k8": "https://proxy.example.com/k8",
		"http://10.0.0.4:8080":         "",
		"https://a:b@host":             "",
		"https://":                     "",
		"two words":                    "",
	} {
		got, err := Server(typed)
		if got != want || (err == nil) != (want != "") {
			t.Errorf("%q: %q, %v", typed, got, err)
		}
	}
}

//go:build kubernetes

package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/netip"
	"os"
	"strings"
	"testing"
	"time"

	"rekindle/test/fake/issuer"
)

// writtenByHand has a file in kOps' directory, and a unit that fails if the kubelet does not wait for it.
const writtenByHand = `hardening: cis
units:
- name: prepare-disk.service
  content: |
    [Unit]
    Before=kubelet.service
    [Service]
    Type=oneshot
    RemainAfterExit=yes
    ExecStart=/bin/sh -c 'sleep 3; ! systemctl is-active kubelet.service && touch /var/lib/prepared'
files:
- {path: /srv/kubernetes/notice, content: hello}
`

// TestAsWritten checks that nodes do what `check` calls ok: a file below /srv, a unit before the kubelet, and log-in with OIDC.
func TestAsWritten(t *testing.T) {
	o := options
	o.Config = writtenByHand
	var provider *issuer.Issuer

	life(t, o, []step{
		{"two nodes are Ready", bootLimit, launch(1, 1)},
		{"they have the file, and ran the unit before the kubelet", time.Minute, func(ctx context.Context, w *world) (err error) {
			for _, m := range w.Machines() {
				said, failed := m.Run(ctx, "ls", "-l", "/srv/kubernetes/notice", "/var/lib/prepared")
				w.Log("\n" + said)
				err = errors.Join(err, failed)
			}
			return err
		}},
		{"the oidc- flags are published", 6 * time.Minute, func(ctx context.Context, w *world) (err error) {
			if provider, err = issuer.Start(w.Net.Gateway()); err != nil {
				return err
			}
			t.Cleanup(provider.Close)

			o.Kubernetes += fmt.Sprintf(", apiServer: {extraArgs: {oidc-issuer-url: %q, oidc-client-id: kubernetes, oidc-username-prefix: 'oidc:',"+
				" oidc-ca-file: /etc/kubernetes/pki/oidc-ca.crt}}", provider.URL)
			_, err = w.Rollout(ctx, "status", "--wait")
			if err := errors.Join(err, w.Change(ctx, o, fmt.Sprintf("- {path: /etc/kubernetes/pki/oidc-ca.crt, content: %q}\n", provider.CA))); err != nil {
				return err
			}
			_, err = w.Rollout(ctx, "status", "--wait")
			return err
		}},
		{"a token is accepted, and anonymous requests only for health", 2 * time.Minute, func(ctx context.Context, w *world) error {
			ours, errOurs := provider.Token("alice", "kubernetes")
			others, errOthers := provider.Token("alice", "another-client")
			return errors.Join(errOurs, errOthers,
				w.apiAnswers(ctx, ours, "/api/v1/secrets", `User \"oidc:alice\" cannot list`),
				w.apiAnswers(ctx, others, "/version", "401 Unauthorized"),
				w.apiAnswers(ctx, "", "/version", "401 Unauthorized"),
				w.apiAnswers(ctx, "", "/readyz", "200 OK"))
		}},
	})
}

// apiAnswers waits until the API server's status or body has a text. The request has no certificate.
func (w *world) apiAnswers(ctx context.Context, token, path, want string) error {
	master := w.of("master")[0]
	ca, err := os.ReadFile(master.Path("/etc/kubernetes/pki/ca.crt"))
	if err != nil {
		return err
	}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(ca)
	client := &http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}, DisableKeepAlives: true}}

	return w.Await(ctx, want, func(ctx context.Context) error {
		request, err := http.NewRequestWithContext(ctx, http.MethodGet, "https://"+netip.AddrPortFrom(master.PrivateIP, 6443).String()+path, nil)
		if err != nil {
			return err
		}
		if token != "" {
			request.Header.Set("Authorization", "Bearer "+token)
		}
		response, err := client.Do(request)
		if err != nil {
			return err
		}
		defer response.Body.Close()

		body, err := io.ReadAll(response.Body)
		if got := response.Status + " " + string(body); !strings.Contains(got, want) {
			return errors.Join(err, fmt.Errorf("%s: got %s", path, got))
		}
		w.Logf("%s, with a token %t: %s", path, token != "", want)
		return nil
	})
}

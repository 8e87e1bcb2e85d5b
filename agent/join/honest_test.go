package join

import (
	"context"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/json"
	"net/http"
	"strings"
	"testing"
	"time"

	"rekindle/agent/pki"
)

func TestHonestNodes(t *testing.T) {
	for name, bend := range map[string]func(*testing.T, *exchange){
		"as usual": func(*testing.T, *exchange) {},
		"named after its address": func(t *testing.T, x *exchange) {
			x.body.Node = "ip-10-0-0-7.cn-north-1.compute.internal"
			user := pki.Spec{CommonName: "system:node:" + x.body.Node, Organizations: []string{"system:nodes"}}
			x.body.Requests[0] = ask(t, KubeletClient, user)
			user.Names = []string{x.body.Node, theAddress, "2001:db8::7"}
			x.body.Requests[1] = ask(t, KubeletServing, user)
		},
		"still pending":             instance(func(i *Instance) { i.State = "pending" }),
		"from its IPv6 address":     func(_ *testing.T, x *exchange) { x.from = "2001:db8::7" },
		"from its public address":   func(_ *testing.T, x *exchange) { x.from = "192.0.2.9" },
		"on a socket for both":      func(_ *testing.T, x *exchange) { x.from = "::ffff:10.0.0.7" },
		"with a clock that is off":  func(_ *testing.T, x *exchange) { x.at = time.Now().Add(4 * time.Minute) },
		"with only one certificate": func(_ *testing.T, x *exchange) { x.body.Requests = x.body.Requests[2:] },
		"with a key for RSA": func(t *testing.T, x *exchange) {
			key, err := pki.NewKey("RSA-2048")
			if err != nil {
				t.Fatal(err)
			}
			x.body.Requests = x.body.Requests[:1]
			x.body.Requests[0].CSR = rawCSR(t, key, nil, &x509.CertificateRequest{
				Subject: pkix.Name{CommonName: "system:node:" + theInstance, Organization: []string{"system:nodes"}},
			})
		},
	} {
		t.Run(name, func(t *testing.T) {
			x := newMaster(t).exchange(t)
			bend(t, x)
			w := x.send(t)
			x.want(t, w, Granted)
			var answer Certificates
			if err := json.Unmarshal(w.Body.Bytes(), &answer); err != nil || len(answer.Certificates) != len(x.body.Requests) {
				t.Fatalf("%d certificates, %v", len(answer.Certificates), err)
			}
			for n, der := range answer.Certificates {
				certificate, err := x509.ParseCertificate(der)
				if err != nil {
					t.Fatal(err)
				}
				checkCertificate(t, x, x.body.Requests[n], certificate)
			}
		})
	}
}

// checkCertificate checks that a certificate matches its request and grants nothing more.
func checkCertificate(t *testing.T, x *exchange, r Request, c *x509.Certificate) {
	t.Helper()
	csr, err := x509.ParseCertificateRequest(r.CSR)
	if err != nil {
		t.Fatal(err)
	}
	if err := c.CheckSignatureFrom(x.authority.Certificates[0]); err != nil {
		t.Error(err)
	}
	if c.Subject.String() != csr.Subject.String() || len(c.DNSNames) != len(csr.DNSNames) || len(c.IPAddresses) != len(csr.IPAddresses) {
		t.Errorf("%s: %s %v %v, asked for %s %v %v", r.Name, c.Subject, c.DNSNames, c.IPAddresses, csr.Subject, csr.DNSNames, csr.IPAddresses)
	}
	usage := x509.ExtKeyUsageClientAuth
	if r.Name == KubeletServing {
		usage = x509.ExtKeyUsageServerAuth
	}
	if c.IsCA || len(c.ExtKeyUsage) != 1 || c.ExtKeyUsage[0] != usage {
		t.Errorf("%s: usages %v, CA %t", r.Name, c.ExtKeyUsage, c.IsCA)
	}
	if left := time.Until(c.NotAfter); left > 720*time.Hour || left < 719*time.Hour {
		t.Errorf("%s: valid for %s", r.Name, left)
	}
}

// The log of a grant has enough detail to identify the certificates.
func TestGrantIsLogged(t *testing.T) {
	x := newMaster(t).exchange(t)
	x.want(t, x.send(t), Granted)
	for _, word := range []string{"join granted", "instance=" + theInstance, "node=" + theInstance, "address=" + theAddress,
		"cluster=" + theCluster, "serials=", "notAfter="} {
		if !strings.Contains(x.logged.String(), word) {
			t.Errorf("the log lacks %s: %s", word, &x.logged)
		}
	}
}

// The master builds the STS request itself and sends it to its own endpoint.
func TestRequestGoesToOwnSTS(t *testing.T) {
	x := newMaster(t).exchange(t)
	x.want(t, x.send(t), Granted)
	r := x.sts.seen[0]
	if r.Method != http.MethodGet || r.Body != nil || r.URL.Scheme+"://"+r.URL.Host+r.URL.Path != theSTS || r.Host != r.URL.Host {
		t.Errorf("%s %s, Host %s", r.Method, r.URL, r.Host)
	}
	if len(r.Header) != 3 || r.Header.Get(NonceHeader) != x.body.Nonce || r.Header.Get(ClusterHeader) != theCluster {
		t.Errorf("headers %v", r.Header)
	}
}

// A node may disconnect while its request is queued or waiting for AWS. That is not counted or logged as a refusal, so it cannot mask a
// real one.
func TestGivenUp(t *testing.T) {
	for _, waits := range []string{"for STS", "for its turn"} {
		m := newMaster(t, func(o *ServerOptions) { o.Limits.Verifications = 1 })
		ctx, hangUp := context.WithCancel(t.Context())
		if waits == "for its turn" {
			done, err := m.requests.acquire(ctx)
			if err != nil {
				t.Fatal(err)
			}
			defer done()
			hangUp()
		}
		m.sts.answer = func(*http.Request) *reply { hangUp(); return stsFailure(500, "InternalFailure", "") }
		x := m.exchange(t)
		x.before = func(r *http.Request) { *r = *r.WithContext(ctx) }
		x.send(t)
		if len(m.observed) != 0 || m.logged.Len() != 0 {
			t.Errorf("waiting %s: counted %v, logged %s", waits, m.observed, m.logged.String())
		}
	}
}

// Package internet fakes the hosts that `rekindle mirror` downloads from. A loopback proxy serves them under their real names, with
// certificates from a private CA. The proxy rejects every other host, so nothing leaves the machine.
package internet

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"io"
	"log"
	"math/big"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"
)

// Internet is the proxy and its hosts.
type Internet struct {
	Proxy string // its URL
	CA    string // path of the CA certificate

	mu     sync.Mutex
	hosts  map[string]http.Handler
	faults map[string]*fault // by host

	trust   *tls.Config  // for clients
	inner   net.Listener // speaks TLS for all hosts
	servers []*http.Server
}

// Open starts the proxy and writes the CA certificate to dir.
func Open(ctx context.Context, dir string) (*Internet, error) {
	i := &Internet{CA: filepath.Join(dir, "internet.pem"), hosts: map[string]http.Handler{}, faults: map[string]*fault{}}
	issue, err := i.authority()
	if err != nil {
		return nil, err
	}
	var config net.ListenConfig
	if i.inner, err = config.Listen(ctx, "tcp", "127.0.0.1:0"); err != nil {
		return nil, err
	}
	outer, err := config.Listen(ctx, "tcp", "127.0.0.1:0")
	if err != nil {
		return nil, errors.Join(err, i.inner.Close())
	}
	i.Proxy = "http://" + outer.Addr().String()
	i.serve(tls.NewListener(i.inner, &tls.Config{GetCertificate: issue, MinVersion: tls.VersionTLS12}), i.answer)
	i.serve(outer, i.connect)
	return i, nil
}

func (i *Internet) serve(l net.Listener, handler http.HandlerFunc) {
	server := &http.Server{Handler: handler, ReadHeaderTimeout: time.Minute, ErrorLog: log.New(io.Discard, "", 0)}
	i.servers = append(i.servers, server)
	go server.Serve(l) //nolint:errcheck // it ends with Close
}

// Serve registers the handler for a host.
func (i *Internet) Serve(host string, handler http.Handler) {
	i.mu.Lock()
	defer i.mu.Unlock()
	i.hosts[host] = handler
}

// Mirror adds a host that mirrors all others: files under /HOST, and images in repositories under HOST.
func (i *Internet) Mirror(name string) {
	i.Serve(name, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		path, registry := strings.CutPrefix(r.URL.Path, "/v2")
		of, path, _ := strings.Cut(strings.TrimPrefix(path, "/"), "/")
		handler, _ := i.host(of)
		if handler == nil {
			http.NotFound(w, r)
			return
		}
		there := r.Clone(r.Context())
		there.Host, there.URL.Path = of, "/"+path
		if registry {
			there.URL.Path = "/v2/" + path
		}
		handler.ServeHTTP(w, there)
	}))
}

// TokenMirror adds a mirror that asks even anonymous clients for a token, as DaoCloud's and Aliyun's do
// (https://distribution.github.io/distribution/spec/auth/token/).
func (i *Internet) TokenMirror(name string) {
	i.Mirror(name)
	mirror, _ := i.host(name)
	i.Serve(name, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case r.URL.Path == "/auth/token":
			_, _ = w.Write([]byte(`{"token": "anonymous"}`))
		case r.Header.Get("Authorization") != "Bearer anonymous":
			w.Header().Set("WWW-Authenticate", `Bearer realm="https://`+name+`/auth/token",service="`+name+`"`)
			w.WriteHeader(http.StatusUnauthorized)
		default:
			mirror.ServeHTTP(w, r)
		}
	}))
}

// Env returns the environment variables that point a program at the proxy.
func (i *Internet) Env() []string { return []string{"HTTPS_PROXY=" + i.Proxy, "HTTP_PROXY=" + i.Proxy} }

// Close ends all connections.
func (i *Internet) Close() error {
	var errs []error
	for _, server := range i.servers {
		errs = append(errs, server.Close())
	}
	return errors.Join(errs...)
}

func (i *Internet) host(name string) (http.Handler, *fault) {
	i.mu.Lock()
	defer i.mu.Unlock()
	return i.hosts[name], i.faults[name]
}

func (i *Internet) answer(w http.ResponseWriter, r *http.Request) {
	handler, fault := i.host(r.Host)
	fault.answer(w, r, handler)
}

// connect handles a CONNECT request by tunnelling it to the TLS listener.
func (i *Internet) connect(w http.ResponseWriter, r *http.Request) {
	name, _, _ := net.SplitHostPort(r.Host)
	if handler, _ := i.host(name); handler == nil || r.Method != http.MethodConnect {
		http.Error(w, "no such host: "+r.Host, http.StatusBadGateway)
		return
	}
	to, err := new(net.Dialer).DialContext(r.Context(), "tcp", i.inner.Addr().String())
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadGateway)
		return
	}
	from, buffered, err := http.NewResponseController(w).Hijack()
	if err != nil {
		_ = to.Close()
		return
	}
	_, _ = io.WriteString(from, "HTTP/1.1 200 Connection established\r\n\r\n")
	go func() {
		_, _ = io.Copy(to, buffered)
		_ = to.Close()
	}()
	_, _ = io.Copy(from, to)
	_ = from.Close()
}

// authority writes a new CA certificate and returns a function that issues certificates for any host.
func (i *Internet) authority() (func(*tls.ClientHelloInfo) (*tls.Certificate, error), error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, err
	}
	ca := &x509.Certificate{SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: "proxy"}, NotAfter: time.Now().Add(24 * time.Hour),
		IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign}
	der, err := x509.CreateCertificate(rand.Reader, ca, ca, key.Public(), key)
	if err != nil {
		return nil, err
	}
	pool := x509.NewCertPool()
	if parsed, err := x509.ParseCertificate(der); err == nil {
		pool.AddCert(parsed)
	}
	i.trust = &tls.Config{RootCAs: pool, MinVersion: tls.VersionTLS12}
	issue := func(hello *tls.ClientHelloInfo) (*tls.Certificate, error) {
		leaf := &x509.Certificate{SerialNumber: big.NewInt(2), DNSNames: []string{hello.ServerName}, NotAfter: ca.NotAfter}
		der, err := x509.CreateCertificate(rand.Reader, leaf, ca, key.Public(), key)
		return &tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key}, err
	}
	return issue, os.WriteFile(i.CA, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}), 0o644)
}

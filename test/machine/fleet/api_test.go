//go:build fleet

package fleet

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"time"
)

// apiName is the hostname kubelets use for the API servers.
const apiName = "api.internal.demo"

// identity returns a TLS config with the client certificate and CA of the machine's kubelet.
func identity(m *machine) (*tls.Config, error) {
	const own = "/var/lib/kubelet/pki/kubelet-client-current.pem" // certificate and key
	pair, err := tls.LoadX509KeyPair(m.Path(own), m.Path(own))
	if err != nil {
		return nil, err
	}
	authority, err := os.ReadFile(m.Path("/etc/kubernetes/pki/ca.crt"))
	if err != nil {
		return nil, err
	}
	roots := x509.NewCertPool()
	if !roots.AppendCertsFromPEM(authority) {
		return nil, errors.New("no certificate authority")
	}
	return &tls.Config{RootCAs: roots, Certificates: []tls.Certificate{pair}}, nil
}

// apiServes checks an API server's /readyz, which reads from etcd. It connects as the kubelet would: from the machine's network, to the
// address in its hosts file, with the kubelet's certificate.
func apiServes(ctx context.Context, m *machine) error {
	hosts, err := os.ReadFile(m.Path("/etc/hosts"))
	if err != nil {
		return err
	}
	addresses := namesOf(string(hosts))[apiName]
	if len(addresses) == 0 {
		return errors.New("no API server has a name")
	}
	config, err := identity(m)
	if err != nil {
		return err
	}
	transport := &http.Transport{
		TLSClientConfig: config,
		DialContext: func(ctx context.Context, network, _ string) (net.Conn, error) {
			return m.Net.Dial(ctx, network, net.JoinHostPort(addresses[0], "6443"))
		},
		DisableKeepAlives: true,
	}
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "https://"+apiName+":6443/readyz", nil)
	if err != nil {
		return err
	}
	response, err := transport.RoundTrip(request)
	if err != nil {
		return fmt.Errorf("API server at %s: %w", addresses[0], err)
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	if err != nil || response.StatusCode != http.StatusOK {
		return fmt.Errorf("API server at %s: %s: %s: %w", addresses[0], response.Status, text, err)
	}
	return nil
}

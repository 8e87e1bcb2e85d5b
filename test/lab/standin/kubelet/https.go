package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"

	kubelet "k8s.io/kubelet/config/v1beta1"

	"rekindle/test/lab/standin/root"
)

// serveKubelet serves port 10250 with the kubelet's serving certificate. Like the real kubelet with anonymous access off, it accepts only
// clients with a certificate from the client CA.
func serveKubelet(ctx context.Context, c *kubelet.KubeletConfiguration) error {
	if c.TLSCertFile == "" || c.Authentication.X509.ClientCAFile == "" {
		say("no serving certificate or no client CA is configured: nothing listens on 10250")
		return nil
	}
	if c.Authentication.Anonymous.Enabled == nil || *c.Authentication.Anonymous.Enabled {
		return errors.New("authentication.anonymous.enabled is not false: anybody could run commands in pods")
	}
	address := c.Address
	if address == "" {
		address = "0.0.0.0"
	}
	mux := http.NewServeMux()
	mux.HandleFunc("GET /pods", func(w http.ResponseWriter, r *http.Request) {
		if len(r.TLS.VerifiedChains) == 0 {
			http.Error(w, "Unauthorized", http.StatusUnauthorized)
			return
		}
		fmt.Fprint(w, `{"kind":"PodList","apiVersion":"v1","items":[]}`)
	})
	stop, err := serveTLS("kubelet", net.JoinHostPort(address, "10250"), pair{c.TLSCertFile, c.TLSPrivateKeyFile},
		c.Authentication.X509.ClientCAFile, mux)
	if err != nil {
		return err
	}
	context.AfterFunc(ctx, stop)
	return nil
}

// serveTLS starts listening and serves in the background until stop is called. It rereads the certificate and client CA for every
// connection, because Kubernetes components reload them without a restart.
func serveTLS(what, address string, own pair, clientCA string, handler http.Handler) (stop func(), err error) {
	if _, err := own.load(); err != nil {
		return nil, fmt.Errorf("%s: %w", what, err)
	}

	config := &tls.Config{MinVersion: tls.VersionTLS12, GetConfigForClient: func(*tls.ClientHelloInfo) (*tls.Config, error) {
		certificate, err := own.load()
		if err != nil {
			return nil, err
		}
		clients, err := readPool(clientCA)
		if err != nil {
			return nil, err
		}
		return &tls.Config{MinVersion: tls.VersionTLS12, Certificates: []tls.Certificate{*certificate},
			ClientAuth: tls.VerifyClientCertIfGiven, ClientCAs: clients, NextProtos: []string{"h2", "http/1.1"}}, nil
	}}

	stop, err = listen(address, config, handler)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", what, err)
	}
	say("%s on %s", what, address)
	return stop, nil
}

func readPool(path string) (*x509.CertPool, error) {
	text, err := os.ReadFile(root.Path(path))
	if err != nil {
		return nil, err
	}
	pool := x509.NewCertPool()
	if !pool.AppendCertsFromPEM(text) {
		return nil, fmt.Errorf("%s: no certificates", path)
	}
	return pool, nil
}

package main

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net"
	"net/http"
	"strconv"
	"time"

	v1 "k8s.io/api/core/v1"
)

// serveProbe answers a container's HTTP liveness probe if that names a host. Simulated nodes share a machine, so each listens on its own
// loopback address in place of 127.0.0.1, and on no address outside loopback.
func serveProbe(c v1.Container, own string) (stop func(), err error) {
	if c.LivenessProbe == nil || c.LivenessProbe.HTTPGet == nil || c.LivenessProbe.HTTPGet.Host == "" {
		return func() {}, nil
	}
	get := c.LivenessProbe.HTTPGet

	host, port := get.Host, get.Port.String()
	if net.ParseIP(own).IsLoopback() {
		if host == "127.0.0.1" || host == "localhost" {
			host = own
		}
		if !net.ParseIP(host).IsLoopback() {
			return func() {}, nil
		}
	}
	for _, named := range c.Ports {
		if named.Name == port {
			port = strconv.Itoa(int(named.ContainerPort))
		}
	}

	var secure *tls.Config
	if get.Scheme == v1.URISchemeHTTPS {
		if secure, err = selfSigned(); err != nil {
			return nil, err
		}
	}
	return listen(net.JoinHostPort(host, port), secure, http.HandlerFunc(answerOK))
}

func answerOK(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, "ok") }

// selfSigned returns a certificate like the one that the scheduler and the controller manager make for themselves.
func selfSigned() (*tls.Config, error) {
	public, private, err := ed25519.GenerateKey(rand.Reader)
	if err != nil {
		return nil, err
	}
	template := &x509.Certificate{NotAfter: time.Now().AddDate(1, 0, 0)}
	certificate, err := x509.CreateCertificate(rand.Reader, template, template, public, private)
	if err != nil {
		return nil, err
	}
	own := tls.Certificate{Certificate: [][]byte{certificate}, PrivateKey: private}
	return &tls.Config{MinVersion: tls.VersionTLS12, Certificates: []tls.Certificate{own}}, nil
}

// listen serves in the background, with TLS if secure is set. The port is free again when stop returns.
func listen(address string, secure *tls.Config, handler http.Handler) (stop func(), err error) {
	l, err := net.Listen("tcp", address)
	if err != nil {
		return nil, err
	}
	if secure != nil {
		l = tls.NewListener(l, secure)
	}

	server := &http.Server{Handler: handler, ReadHeaderTimeout: 10 * time.Second}
	go server.Serve(l) //nolint:errcheck // ends with stop
	return func() {
		l.Close()
		server.Close() //nolint:errcheck // the listener is closed already
	}, nil
}

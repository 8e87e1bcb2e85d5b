package cluster

import (
	"context"
	"errors"
	"io"
	"log"
	"math/rand/v2"
	"net"
	"net/http"
	"net/http/httputil"
	"net/netip"
	"sync"
	"time"

	"rekindle/internal/sleep"
	"rekindle/test/fake/cloud"
)

// connectLimit is how long an Application Load Balancer waits for a target's connection. Neither kind then tries another target.
const connectLimit = 10 * time.Second

// open starts to serve one port of a load balancer.
func (b *balancers) open(kind string, at netip.AddrPort) (io.Closer, error) {
	switch kind {
	case "application":
		return b.serveHTTP(at)
	case "network":
		return forward(at, func() (net.Conn, error) {
			targets, _ := b.region.Cloud.Route(at, "", "")
			if len(targets) == 0 {
				return nil, errors.New("no target")
			}
			return net.DialTimeout("tcp", targets[rand.N(len(targets))].String(), connectLimit)
		})
	}
	return forward(at, func() (net.Conn, error) { return b.dial(at) })
}

// serveHTTP keeps its connections to the targets for a minute, as an Application Load Balancer does.
func (b *balancers) serveHTTP(at netip.AddrPort) (io.Closer, error) {
	l, err := new(net.ListenConfig).Listen(context.Background(), "tcp", at.String())
	if err != nil {
		return nil, err
	}

	transport := &http.Transport{DialContext: (&net.Dialer{Timeout: connectLimit}).DialContext, IdleConnTimeout: time.Minute}
	server := &http.Server{ReadHeaderTimeout: time.Minute, Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		targets, status := b.region.Cloud.Route(at, r.Host, r.URL.Path)
		if len(targets) == 0 {
			w.WriteHeader(status)
			return
		}
		proxy := httputil.ReverseProxy{Transport: transport, ErrorLog: log.New(io.Discard, "", 0), Rewrite: func(p *httputil.ProxyRequest) {
			p.Out.URL.Scheme, p.Out.URL.Host = "http", targets[rand.N(len(targets))].String()
		}}
		proxy.ServeHTTP(w, r)
	})}
	go server.Serve(l) //nolint:errcheck // it ends with Close
	return server, nil
}

// checkTargets makes the target groups' health checks until ctx ends.
func checkTargets(ctx context.Context, c *cloud.Cloud) {
	var checks sync.WaitGroup
	defer checks.Wait()
	for sleep.For(ctx, time.Second) == nil {
		for _, check := range c.DueChecks() {
			checks.Go(func() { check.Report(healthy(check.Address, check.Target) == nil) })
		}
	}
}

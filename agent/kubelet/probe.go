package kubelet

import (
	"cmp"
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"strconv"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
)

// probeClient sends liveness probes. Like the kubelet, it uses no proxy, does not verify the server, and counts a redirect as success.
var probeClient = http.Client{
	Timeout: 5 * time.Second,
	Transport: &http.Transport{
		DisableKeepAlives: true,
		TLSClientConfig:   &tls.Config{InsecureSkipVerify: true}, //nolint:gosec // the kubelet sends the same request
	},
	CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
}

// probe is an HTTP liveness probe.
type probe struct {
	url     string
	headers []corev1.HTTPHeader
}

// livenessProbe returns a container's HTTP liveness probe if it names a host. Simulated nodes share a machine: each has a loopback
// address of its own in place of 127.0.0.1, and probes nothing outside loopback.
func livenessProbe(c corev1.Container, own netip.Addr) (probe, bool) {
	if c.LivenessProbe == nil || c.LivenessProbe.HTTPGet == nil || c.LivenessProbe.HTTPGet.Host == "" {
		return probe{}, false
	}
	get := c.LivenessProbe.HTTPGet

	host := get.Host
	if own.IsLoopback() {
		if host == "127.0.0.1" || host == "localhost" {
			host = own.String()
		}
		if !net.ParseIP(host).IsLoopback() {
			return probe{}, false
		}
	}

	port := get.Port.String()
	for _, named := range c.Ports {
		if named.Name == port {
			port = strconv.Itoa(int(named.ContainerPort))
		}
	}

	scheme := cmp.Or(strings.ToLower(string(get.Scheme)), "http")
	url := scheme + "://" + net.JoinHostPort(host, port) + "/" + strings.TrimPrefix(get.Path, "/")
	return probe{url: url, headers: get.HTTPHeaders}, true
}

func (p probe) run(ctx context.Context) error {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, p.url, nil)
	if err != nil {
		return err
	}
	for _, header := range p.headers {
		request.Header.Add(header.Name, header.Value)
	}
	request.Host = cmp.Or(request.Header.Get("Host"), request.Host)

	response, err := probeClient.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if response.StatusCode >= http.StatusBadRequest {
		return fmt.Errorf("%s: %s", p.url, response.Status)
	}
	return nil
}

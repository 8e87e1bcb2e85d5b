package egress

import (
	"encoding/pem"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"
)

// outside is a name in httptest's certificate. Only the tests' proxy leads to it.
const outside = "https://example.com"

// tunnel starts a proxy that answers CONNECT with a status, and then leads to a server whose CA it returns.
func tunnel(t *testing.T, status int) (proxy, ca string) {
	t.Helper()
	far := httptest.NewTLSServer(http.NotFoundHandler())
	near := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		if status != http.StatusOK {
			w.WriteHeader(status)
			return
		}
		client, _, _ := http.NewResponseController(w).Hijack()
		defer client.Close()
		server, err := net.Dial("tcp", far.Listener.Addr().String())
		if err != nil {
			return
		}
		defer server.Close()
		_, _ = io.WriteString(client, "HTTP/1.1 200 OK\r\n\r\n")
		go func() { _, _ = io.Copy(server, client) }()
		_, _ = io.Copy(client, server)
	}))
	t.Cleanup(far.Close)
	t.Cleanup(near.Close)
	return "http://alice:hunter2@" + near.Listener.Addr().String(), string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: far.Certificate().Raw}))
}

func TestTryNamesTheRemedy(t *testing.T) {
	working, ca := tunnel(t, http.StatusOK)
	strict, _ := tunnel(t, http.StatusForbidden)
	locked, _ := tunnel(t, http.StatusProxyAuthRequired)
	const closed = "http://alice:hunter2@127.0.0.1:1"

	for name, c := range map[string]struct {
		route  Route
		remedy string
	}{
		"all is well":                 {route: Route{Proxy: working, CA: ca}},
		"an unknown CA":               {route: Route{Proxy: working}, remedy: "proxy.ca"},
		"a host that it refuses":      {route: Route{Proxy: strict}, remedy: "let the proxy connect to example.com:443"},
		"a wrong password":            {route: Route{Proxy: locked}, remedy: "the password in proxy.url"},
		"a closed port":               {route: Route{Proxy: closed}, remedy: "the proxy does not answer"},
		"a bypassed host":             {route: Route{Proxy: strict, NoProxy: "example.com"}},
		"a closed port, and bypassed": {route: Route{Proxy: closed, NoProxy: "example.com"}, remedy: "the proxy does not answer"},
	} {
		proxy, err := c.route.Try(t.Context(), c.route.Transport(), outside)
		if (err == nil) != (c.remedy == "") || !strings.Contains(Remedy(err), c.remedy) || proxy == "" {
			t.Errorf("%s: got %q, %v and the remedy %q; want the proxy and the remedy %q", name, proxy, err, Remedy(err), c.remedy)
		}
		if err != nil && strings.Contains(proxy+err.Error(), "hunter2") {
			t.Errorf("%s: %s and %v have the password", name, proxy, err)
		}
	}
}

func TestAFallbackServesOnlyHostsThatNeverAnswered(t *testing.T) {
	for _, name := range []string{"HTTPS_PROXY", "HTTP_PROXY", "https_proxy", "http_proxy"} {
		t.Setenv(name, "")
	}
	server := httptest.NewServer(http.NotFoundHandler())
	_, port, _ := net.SplitHostPort(server.Listener.Addr().String())
	choose := Route{Fallback: "http://127.0.0.1:3128"}.chooser()
	takesProxy := func(port string) bool { // 0.0.0.0 is this machine, but does not count as loopback
		proxy, err := choose(&http.Request{URL: &url.URL{Scheme: "https", Host: "0.0.0.0:" + port}})
		if err != nil {
			t.Fatal(err)
		}
		return proxy != nil
	}

	if open, closed := takesProxy(port), takesProxy("1"); open || !closed {
		t.Errorf("an open port takes the proxy: %t, and a closed one: %t; want false and true", open, closed)
	}
	server.Close()
	if takesProxy(port) {
		t.Error("an outage sends the requests to the proxy")
	}
}

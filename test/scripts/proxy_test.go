package scripts

import (
	"encoding/base64"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"strings"
)

// Only the proxy leads to these addresses. They are this machine and refuse connections, but do not count as loopback, which no client
// sends to a proxy.
const (
	s3BehindProxy  = "0.0.0.0:1"
	apiBehindProxy = "0.0.0.0:2"
)

// openProxy starts a proxy that leads to the region, and refuses everything else.
func openProxy(s script, args []string) error {
	if err := s.open(); err != nil {
		return err
	}
	log, err := os.Create(s.MkAbs("proxy.log"))
	if err != nil {
		return err
	}

	behind := map[string]string{s3BehindProxy: s.site.Endpoint(), apiBehindProxy: s.site.API.URL}
	forward := &httputil.ReverseProxy{Rewrite: func(r *httputil.ProxyRequest) {
		to, _ := url.Parse(behind[r.In.Host]) // the site's own
		r.Out.URL.Host = to.Host
	}}
	login := "Basic " + base64.StdEncoding.EncodeToString([]byte(strings.Join(args, "")))
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprintln(log, r.Method, r.Host)
		switch {
		case len(args) > 0 && r.Header.Get("Proxy-Authorization") != login:
			w.WriteHeader(http.StatusProxyAuthRequired)
		case r.Method == http.MethodConnect || behind[r.Host] == "":
			w.WriteHeader(http.StatusForbidden)
		default:
			forward.ServeHTTP(w, r)
		}
	}))
	s.Defer(func() {
		server.CloseClientConnections()
		server.Close()
		log.Close()
	})
	s.Setenv("PROXY", server.Listener.Addr().String())
	return nil
}

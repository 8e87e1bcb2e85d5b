package witness

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"time"
)

// Dial opens a connection from where a witness sits.
type Dial = func(ctx context.Context, network, address string) (net.Conn, error)

// visitLimit allows for one lost DNS query, which resolvers repeat after five seconds.
const visitLimit = 10 * time.Second

// Visitor returns a witness that fetches a URL, each time on a new connection. A nil dial connects from this process.
func Visitor(name, url string, dial Dial) Check {
	browser := http.Client{Timeout: visitLimit, Transport: &http.Transport{DialContext: dial, DisableKeepAlives: true}}
	visit := func(ctx context.Context) error {
		request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
		if err != nil {
			return err
		}
		response, err := browser.Do(request)
		if err != nil {
			return err
		}
		defer response.Body.Close()

		if response.StatusCode != http.StatusOK {
			return errors.New(response.Status)
		}
		_, err = io.Copy(io.Discard, response.Body)
		return err
	}
	return Check{Name: name, Pause: 100 * time.Millisecond, Do: visit}
}

// resolving returns a Dial that asks a DNS server for each connection's host.
func resolving(server string, dial Dial) Dial {
	resolver := net.Resolver{PreferGo: true, Dial: func(ctx context.Context, network, _ string) (net.Conn, error) {
		return dial(ctx, network, server)
	}}
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		host, port, err := net.SplitHostPort(address)
		if err != nil {
			return nil, err
		}
		found, err := resolver.LookupIP(ctx, "ip4", host)
		if err != nil {
			return nil, err
		}
		return dial(ctx, network, net.JoinHostPort(found[0].String(), port))
	}
}

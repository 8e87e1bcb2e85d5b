package egress

import (
	"cmp"
	"context"
	"net"
	"net/url"
	"sync"
	"time"
)

const (
	// directTimeout is how long a host may take to accept a connection. With more, requests that need the fallback wait longer. With less,
	// one lost packet sends them there.
	directTimeout = 3 * time.Second
	// directMemory is how long a failure counts. A success counts for good, so an outage sends nothing to the fallback.
	directMemory = time.Minute
)

// directHosts remembers which hosts answer without a proxy.
type directHosts struct{ tried sync.Map }

type attempt struct {
	at       time.Time
	answered bool
}

func (d *directHosts) answers(ctx context.Context, address string) bool {
	stored, _ := d.tried.Load(address)
	if last, ok := stored.(attempt); ok && (last.answered || time.Since(last.at) < directMemory) {
		return last.answered
	}

	answered := dial(ctx, address) == nil
	if ctx.Err() == nil {
		d.tried.Store(address, attempt{at: time.Now(), answered: answered})
	}
	return answered
}

func dial(ctx context.Context, address string) error {
	conn, err := (&net.Dialer{Timeout: directTimeout}).DialContext(ctx, "tcp", address)
	if err != nil {
		return err
	}
	return conn.Close()
}

// addressOf returns the host and the port of an http or https URL.
func addressOf(u *url.URL) string { return net.JoinHostPort(u.Hostname(), cmp.Or(u.Port(), u.Scheme)) }

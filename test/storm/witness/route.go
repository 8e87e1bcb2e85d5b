package witness

import (
	"context"
	"errors"
	"sync"
	"time"

	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"

	"rekindle/internal/sleep"
)

// ErrMoved means that an attempt does not count, because the witness's own node has gone. A user's pod would have gone with it.
var ErrMoved = errors.New("the witness moves to another node")

// Route is a way to the API servers. It belongs to one Group.
type Route struct {
	Name string
	// Seat returns where the clients are now, and their configuration, or "" and nil. They connect anew only when id changes.
	// The configuration has a Dial, or client-go would share one connection among all.
	Seat func() (id string, config *rest.Config)

	mu      sync.Mutex
	current *seat
}

// seat is one stay of a route's clients.
type seat struct {
	config *rest.Config
	lasts  context.Context //nolint:containedctx // it ends with the stay
}

// follow keeps the current seat until ctx ends.
func (r *Route) follow(ctx context.Context) {
	for ctx.Err() == nil {
		id, config := r.Seat()
		lasts, leave := context.WithCancel(ctx)
		r.mu.Lock()
		r.current = &seat{config: config, lasts: lasts}
		r.mu.Unlock()

		for now := id; now == id && sleep.For(ctx, 250*time.Millisecond) == nil; {
			now, _ = r.Seat()
		}
		leave()
	}
}

// client is one user of a route, with a connection of its own. One goroutine uses it.
type client struct {
	route *Route
	http1 bool // it does not offer HTTP/2
	seat  *seat
	api   kubernetes.Interface
}

// use calls do with the client of the current seat. If the seat goes meanwhile, it cancels do and returns ErrMoved.
func (c *client) use(do func(context.Context, kubernetes.Interface) error) error {
	c.route.mu.Lock()
	now := c.route.current
	c.route.mu.Unlock()
	if now == nil || now.config == nil {
		return ErrMoved
	}

	if now != c.seat {
		config := rest.CopyConfig(now.config)
		if c.http1 {
			config.NextProtos = []string{"http/1.1"}
		}
		api, err := kubernetes.NewForConfig(config)
		if err != nil {
			return err
		}
		c.seat, c.api = now, api
	}

	err := do(now.lasts, c.api)
	if now.lasts.Err() != nil {
		return ErrMoved
	}
	return err
}

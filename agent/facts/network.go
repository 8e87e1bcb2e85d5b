package facts

import (
	"context"
	"errors"
	"fmt"
	"time"

	"rekindle/agent/status/progress"
	"rekindle/agent/status/reasons"
	"rekindle/internal/sleep"
)

const (
	networkTimeout = 2 * time.Minute        // default of Options.NetworkTimeout
	watchPause     = 100 * time.Millisecond // before renewing a broken subscription
)

// Links is the machine's network. Netlink implements it.
type Links interface {
	// List returns the interfaces and the default route, which is nil if there is none.
	List() (interfaces []Interface, route *Route, err error)
	// Watch signals changes until ctx ends, then closes the channel. Changes may be coalesced, but none that happens after Watch
	// returns is lost. If the channel closes earlier, the watch has failed.
	Watch(ctx context.Context) (<-chan struct{}, error)
}

// WaitNetwork waits until an interface is up, has an address that is not link-local, and carries the default route. It sleeps between
// kernel notifications. ctx bounds the wait.
func WaitNetwork(ctx context.Context, links Links) ([]Interface, *Route, error) {
	interfaces, route, err := links.List()
	if err == nil && missingNetwork(interfaces, route) == "" {
		return interfaces, route, nil
	}
	defer progress.Waiting(ctx, "network", "link, address and default route")()
	for {
		interfaces, route, err := watchNetwork(ctx, links)
		if !errors.Is(err, errWatch) {
			return interfaces, route, err
		}
		_ = sleep.For(ctx, watchPause) // the kernel drops slow subscribers; the next attempt rereads the state
	}
}

var errWatch = errors.New("network: the kernel stopped reporting changes")

// watchNetwork runs WaitNetwork over one subscription. It returns errWatch if the subscription ends early.
func watchNetwork(ctx context.Context, links Links) ([]Interface, *Route, error) {
	watch, stop := context.WithCancel(ctx)
	defer stop()
	changes, err := links.Watch(watch)
	if err != nil {
		return nil, nil, fmt.Errorf("network: %w", err)
	}
	defer func() {
		stop()
		for range changes { // wait for the watcher to close its socket
		}
	}()
	for {
		// Check before waiting: the state may have changed between the first check and the subscription.
		interfaces, route, err := links.List()
		if err != nil {
			return nil, nil, fmt.Errorf("network: %w", err)
		}
		missing := missingNetwork(interfaces, route)
		if missing == "" {
			return interfaces, route, nil
		}
		select {
		case _, ok := <-changes:
			if !ok && ctx.Err() == nil {
				return nil, nil, errWatch
			}
		case <-ctx.Done():
		}
		switch {
		case errors.Is(ctx.Err(), context.Canceled):
			return nil, nil, fmt.Errorf("network: %w", context.Cause(ctx))
		case ctx.Err() != nil:
			return nil, nil, fmt.Errorf("network: %w", reasons.Fail(reasons.NetworkDown,
				"look at `networkctl status`; DHCP must give the primary interface an address and a route",
				fmt.Errorf("%s: %w", missing, ctx.Err())))
		}
	}
}

// missingNetwork names what is missing, or "".
func missingNetwork(interfaces []Interface, route *Route) string {
	if route == nil {
		return "no default route"
	}
	for _, i := range interfaces {
		if i.Name != route.Interface {
			continue
		}
		if !i.Up {
			return "interface " + i.Name + " is down"
		}
		for _, a := range i.Addresses {
			if a.Addr().IsGlobalUnicast() {
				return ""
			}
		}
		return "interface " + i.Name + " has no address"
	}
	return "no interface " + route.Interface
}

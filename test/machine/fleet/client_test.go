//go:build fleet

package fleet

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"sync"
	"time"

	"rekindle/test/lab/verify"
)

const (
	// askEvery is the interval between a client's requests. Requests do not overlap.
	askEvery = 100 * time.Millisecond
	// patience is the client's request timeout. It is longer than the proxy takes to give up on a connection.
	patience = 15 * time.Second
)

// subnets covers the addresses of all instances in the region.
var subnets = netip.MustParsePrefix("10.61.0.0/16")

// client polls an API server and records which one responds. It connects like its minion's kubelet: from the minion's network, with the
// kubelet's certificate, through the local proxy, over a persistent connection.
type client struct {
	on      *machine
	kubelet *verify.Kubelet
	stop    context.CancelFunc
	done    chan struct{}

	mu      sync.Mutex
	last    time.Time  // time of the last response
	by      netip.Addr // master that sent it
	refused error      // error from the last request, if any
	counted seen
	before  int // connection count at the last reset
}

// seen holds client statistics since the last call to count.
type seen struct {
	answers, failures, connections int
	longest                        time.Duration // longest gap between responses, including the current one
	slowest                        time.Duration // longest time a request took to fail
}

func (s seen) String() string {
	return fmt.Sprintf("%d answers, %d failures, the longest time without an answer %.1f s", s.answers, s.failures, s.longest.Seconds())
}

// clients holds one client per minion.
type clients []*client

// ask starts a client on each minion and waits until all get a response. The caller must call end.
func (f *fleet) ask(ctx context.Context, minions []*machine) (all clients, err error) {
	for _, m := range minions {
		c := &client{on: m, done: make(chan struct{}), last: time.Now()}
		if c.kubelet, err = verify.NewKubelet(m.Node()); err != nil {
			all.end()
			return nil, named(m, err)
		}
		c.kubelet.Through(m.Net.Dial, patience)
		var asking context.Context
		asking, c.stop = context.WithCancel(context.WithoutCancel(ctx))
		go c.run(asking)
		all = append(all, c)
	}
	if err := f.answered(ctx, all); err != nil {
		all.end()
		return nil, err
	}
	all.count()
	return all, nil
}

func (all clients) end() {
	for _, c := range all {
		c.stop()
		<-c.done
	}
}

// count resets the statistics.
func (all clients) count() {
	for _, c := range all {
		c.mu.Lock()
		c.counted, c.last, c.before = seen{}, time.Now(), c.kubelet.Connections()
		c.mu.Unlock()
	}
}

// saw returns the clients' combined statistics.
func (all clients) saw() (sum seen) {
	for _, c := range all {
		c.mu.Lock()
		s := c.counted
		s.longest = max(s.longest, time.Since(c.last))
		sum.connections += c.kubelet.Connections() - c.before
		c.mu.Unlock()
		sum.answers, sum.failures = sum.answers+s.answers, sum.failures+s.failures
		sum.longest, sum.slowest = max(sum.longest, s.longest), max(sum.slowest, s.slowest)
	}
	return sum
}

// answered waits until every client gets a new response.
func (f *fleet) answered(ctx context.Context, all clients) error {
	now := time.Now()
	return f.awaited(ctx, func(context.Context) error {
		for _, c := range all {
			c.mu.Lock()
			last, err := c.last, c.refused
			c.mu.Unlock()
			if last.Before(now) {
				return named(c.on, fmt.Errorf("its API client has no answer: %w", err))
			}
		}
		return nil
	})
}

// server returns the address of the master that responded last.
func (c *client) server() netip.Addr {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.by
}

func (c *client) run(ctx context.Context) {
	defer close(c.done)
	defer c.kubelet.Disconnect()
	ticks := time.NewTicker(askEvery)
	defer ticks.Stop()
	for {
		begun := time.Now()
		by, err := c.ask(ctx)
		if ctx.Err() != nil {
			return
		}
		c.mu.Lock()
		now := time.Now()
		if c.refused = err; err != nil {
			c.counted.failures++
			c.counted.slowest = max(c.counted.slowest, now.Sub(begun))
		} else {
			c.counted.answers++
			c.counted.longest = max(c.counted.longest, now.Sub(c.last))
			c.last, c.by = now, by
		}
		c.mu.Unlock()
		select {
		case <-ctx.Done():
		case <-ticks.C:
		}
	}
}

// ask returns the address of the master that answered.
func (c *client) ask(ctx context.Context) (by netip.Addr, err error) {
	server, err := c.kubelet.Ask(ctx)
	if err != nil {
		return by, err
	}
	for _, name := range server {
		if by, err := netip.ParseAddr(name); err == nil && subnets.Contains(by) {
			return by, nil
		}
	}
	return by, errors.New("the certificate of the API server has no address of a master")
}

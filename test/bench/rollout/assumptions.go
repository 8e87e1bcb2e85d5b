package main

import (
	"context"
	"time"
)

// What the runs in virtual time assume about the world around the protocol. docs/reference/performance.md lists the same.
const (
	// These three vary by a quarter either way.
	prepareTime = 5 * time.Second
	applyTime   = 10 * time.Second
	podTime     = 3 * time.Second // from the end of an apply until the probe's pod has run

	patchTime  = 10 * time.Millisecond
	apiHop     = time.Second // from a patch of a Node until its watchers have it
	gossipTime = 3 * time.Second

	// These repeat settings of package kube.
	reconnectTime = 8 * time.Second // the longest pause before a broken watch is tried again
	patchRate     = 50              // a second, by one client
	patchBurst    = 100
)

const masterCount = 3

var (
	// poolShares are the pools' sizes among 1,000 minions.
	poolShares = []int{313, 207, 148, 112, 83, 59, 41, 22, 12, 3}
	zones      = []string{"cn-north-1a", "cn-north-1b", "cn-north-1d"}
)

// poolOf returns the pool of one of so many minions.
func poolOf(minion, minions int) (pool int) {
	for place := minion * 1000 / minions; place >= poolShares[pool]; pool++ {
		place -= poolShares[pool]
	}
	return pool
}

// scenario is the conditions of one roll-out.
type scenario struct {
	name     string
	minions  int
	latency  time.Duration // of each request to the store
	outage   time.Duration // of the API
	outageAt int           // the percentage of minions that are done when it begins
}

// pass waits for d, and reports whether ctx is still live.
func pass(ctx context.Context, d time.Duration) bool {
	select {
	case <-ctx.Done():
	case <-time.After(d):
	}
	return ctx.Err() == nil
}

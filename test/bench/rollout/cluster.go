package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	corev1 "k8s.io/api/core/v1"

	"rekindle/agent/assets"
	"rekindle/agent/config"
	"rekindle/agent/controlplane/nodecontroller"
	"rekindle/agent/rollout/choice"
	"rekindle/agent/rollout/decision"
	"rekindle/agent/rollout/masters"
	"rekindle/agent/rollout/record"
	"rekindle/agent/rollout/rollouttest"
	"rekindle/agent/store/storekey"
	"rekindle/agent/versions"
)

var (
	before = assets.Publication{ID: "4bf5122f344554c53bde2ebb8cd2b7e3d1600ad631c385a5d7cce23c7785459a", Serial: 1}
	after  = assets.Publication{ID: "dbc1b4c900ffe48d575b5da5c638040125f65db0fe3e24494b76ea986457d986", Serial: 2}

	defaults = config.Default()
)

// cluster is the nodes, the store, the API and gossip, in virtual time.
type cluster struct {
	scenario
	nodes     map[string]*node
	instances map[string]nodecontroller.Identity
	leader    *node

	records              rollouttest.Records
	ofMasters, ofMinions meter

	api     rollouttest.Nodes
	away    atomic.Bool
	patches atomic.Int64

	revision atomic.Uint32 // the last one that a master has announced
	resting  atomic.Bool   // only the leader decides, as in an idle cluster
	decided  chan outcome

	work  sync.WaitGroup
	ended <-chan struct{}
}

// outcome is the outcome of one call of Decider.Decide.
type outcome struct {
	record.Record
	took time.Duration
	err  error
}

// rollOut starts a cluster, publishes once it is at rest, and waits until the publication is stable.
func rollOut(ctx context.Context, s scenario) (result, error) {
	c := &cluster{scenario: s, nodes: map[string]*node{}, instances: map[string]nodecontroller.Identity{},
		decided: make(chan outcome)}
	if err := c.populate(ctx); err != nil {
		return result{}, err
	}

	ctx, stop := context.WithTimeoutCause(ctx, time.Hour, errors.New("the cluster is not stable after an hour"))
	defer c.work.Wait()
	defer stop()
	c.ended = ctx.Done()
	for _, n := range c.nodes {
		c.later(rand.N(5*time.Second), func() { n.follow(ctx) }) // so that they do not step together
		if n.self.Server {
			c.work.Go(func() { c.keepRecord(ctx, n) })
		}
	}

	if err := c.publish(ctx); err != nil {
		return result{}, err
	}
	return c.watch(ctx)
}

// populate makes the nodes and the store. Like instance IDs, the names say nothing about pool or zone.
func (c *cluster) populate(ctx context.Context) error {
	c.ofMasters = meter{records: &c.records, latency: c.latency}
	c.ofMinions = meter{records: &c.records, latency: c.latency}

	servers := map[string]versions.Server{}
	for i, id := range rand.Perm(masterCount + c.minions) {
		name := fmt.Sprintf("i-%017x", id)
		self, store := choice.Node{Role: "master", Arch: "amd64", Server: true}, &c.ofMasters
		if i >= masterCount {
			self = choice.Node{Role: "minion", Arch: "amd64", Pool: fmt.Sprint("pool-", poolOf(i-masterCount, c.minions))}
			store = &c.ofMinions
		}

		c.api.SetReady(name, self.Server, corev1.ConditionTrue)
		c.nodes[name] = newNode(c, name, self, store)
		c.instances[name] = nodecontroller.Identity{Role: self.Role, Pool: self.Pool, Arch: self.Arch, Zone: zones[i%len(zones)]}
		if self.Server {
			c.leader, servers[name] = c.nodes[name], versions.Server{Kubernetes: "1.36.0"}
		}
	}
	return errors.Join(write(ctx, &c.records, storekey.Running, versions.Record{Servers: servers}), write(ctx, &c.records, manifestKey, before))
}

// later calls a function after a delay, unless the run has ended.
func (c *cluster) later(delay time.Duration, do func()) {
	c.work.Go(func() {
		select {
		case <-c.ended:
		case <-time.After(delay):
			do()
		}
	})
}

// keepRecord is a master's loop. It begins with the master's first report.
func (c *cluster) keepRecord(ctx context.Context, n *node) {
	var last outcome
	for due := (<-chan time.Time)(nil); ; due = time.After(masters.NextDecision(last.Record)) {
		select {
		case <-ctx.Done():
			return
		case <-n.reported:
		case <-due:
		}
		if n != c.leader && c.resting.Load() {
			continue
		}

		last = c.decide(ctx, n)
		select {
		case <-ctx.Done():
		case c.decided <- last:
		}
	}
}

// decide lets a master's Decider decide, and tells the nodes that have to know.
func (c *cluster) decide(ctx context.Context, n *node) outcome {
	own := *n.report.Load()
	in := masters.Round{Input: decision.Input{Instance: n.name, Own: own, Limits: defaults.Rollout}, Records: n.store, Newest: n.store.newest}
	if n == c.leader {
		in.Leading = c.led()
	}

	began, was := time.Now(), n.decider.Answer(own.Request)
	rollouts, err := n.decider.Decide(ctx, in)
	if n.decider.Answer(own.Request) != was {
		nudge(n.wake)
	}
	if known := c.revision.Load(); rollouts.Revision > known && c.revision.CompareAndSwap(known, rollouts.Revision) {
		c.later(gossipTime, c.announce)
	}
	return outcome{Record: rollouts, took: time.Since(began), err: err}
}

func (c *cluster) announce() {
	c.resting.Store(false)
	for _, n := range c.nodes {
		n.follower.Notify(true)
		nudge(n.wake)
	}
}

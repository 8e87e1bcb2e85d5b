package main

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"sync"
	"time"

	"rekindle/agent/assets"
	"rekindle/agent/config"
	"rekindle/agent/rollout"
	"rekindle/agent/running"
	"rekindle/agent/sleep"
	"rekindle/agent/store"
)

const masters = 3

var (
	before = assets.Publication{ID: "4bf5122f344554c53bde2ebb8cd2b7e3d1600ad631c385a5d7cce23c7785459a", Serial: 1}
	after  = assets.Publication{ID: "dbc1b4c900ffe48d575b5da5c638040125f65db0fe3e24494b76ea986457d986", Serial: 2}

	limits = config.Default().Rollout
)

// cluster is the store, the API and gossip.
type cluster struct {
	nodes  map[string]*node
	leader *node
	work   sync.WaitGroup

	mu        sync.Mutex // guards the rest, and the nodes' reports and answers
	newest    assets.Publication
	due       bool // the operator is about to publish
	published time.Time
	data      []byte // the record in the store
	record    rollout.Record
	workers   map[string]rollout.Report // as the leader sees them
	result    result
}

// rollOut starts a cluster, publishes once it is at rest, and waits until the publication is stable.
func rollOut(ctx context.Context, minions int) (result, error) {
	c := &cluster{nodes: map[string]*node{}, newest: before, workers: map[string]rollout.Report{}}
	servers := map[string]running.Server{}
	for i := range masters + minions {
		n := newNode(c, fmt.Sprintf("i-%017x", i), i < masters)
		c.nodes[n.name] = n
		if n.master {
			c.leader, servers[n.name] = n, running.Server{Kubernetes: "1.36.0"}
		}
	}
	var err error
	if c.record, err = rollout.Read(ctx, founded{servers: servers}); err != nil {
		return result{}, err
	}

	ctx, stop := context.WithTimeout(ctx, 2*time.Hour)
	defer c.work.Wait()
	defer stop()
	for _, n := range c.nodes {
		c.work.Go(func() { n.follow(ctx) })
		if n.master {
			c.work.Go(func() { c.keepRecord(ctx, n) })
		}
	}

	_ = sleep.For(ctx, 2*time.Minute) // the loop below reports the end of ctx
	c.mu.Lock()
	c.due = true
	c.mu.Unlock()

	for sleep.For(ctx, time.Second) == nil {
		if r := c.measured(); r.stable > 0 {
			return r, nil
		}
	}
	return result{}, fmt.Errorf("the publication is not stable after two hours: %w", ctx.Err())
}

// founded is a store that has only the masters' versions.
type founded struct {
	store.Records
	servers map[string]running.Server
}

func (f founded) Get(_ context.Context, key string) ([]byte, store.Version, error) {
	if key != running.Key {
		return nil, "", store.ErrAbsent
	}
	data, err := json.Marshal(running.Record{Servers: f.servers})
	return data, "", err
}

func (c *cluster) measured() result {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.result
}

// later changes the cluster after a delay.
func (c *cluster) later(ctx context.Context, delay time.Duration, change func()) {
	c.work.Go(func() {
		if sleep.For(ctx, delay) == nil {
			c.mu.Lock()
			defer c.mu.Unlock()
			change()
		}
	})
}

// keepRecord is a master's loop.
func (c *cluster) keepRecord(ctx context.Context, n *node) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-n.reported:
		case <-time.After(c.decide(ctx, n)):
		}
	}
}

// decide updates the record, passes the answers on, and returns when the next decision is due.
func (c *cluster) decide(ctx context.Context, n *node) time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()

	seen := rollout.Seen{Instance: n.name, Own: n.report, Newest: c.newest, Limits: limits}
	if n.report.Runs == c.newest.Short() {
		seen.Runs = c.newest
	}
	if n == c.leader {
		seen.Nodes, seen.Workers = len(c.nodes), maps.Clone(c.workers)
	}
	next, answers := rollout.Decide(c.record, seen, time.Now())

	for name, answer := range answers {
		asker := c.nodes[name]
		switch {
		case asker == n:
			n.receive(n.report.Request, answer)
		case !asker.master && answer.Granted && asker.granted != c.workers[name].Request:
			request := c.workers[name].Request
			asker.granted = request
			c.later(ctx, apiHop, func() { asker.receive(request, answer) })
		}
	}
	if next.Revision != c.record.Revision {
		c.later(ctx, gossipTime, c.announce)
	}
	c.save(next)

	if c.due { // just after the masters have looked, which is the worst moment
		c.due = false
		c.later(ctx, time.Millisecond, func() { c.newest, c.published, c.result = after, time.Now(), result{} })
	}
	return next.NextDecision()
}

func (c *cluster) announce() {
	for _, n := range c.nodes {
		n.follower.Notify(true)
		signal(n.wake)
	}
}

// save writes the record if it has changed, and notes how far the roll-out is.
func (c *cluster) save(record rollout.Record) {
	c.record = record
	data, _ := json.MarshalIndent(record, "", " ") // a Record always marshals
	if string(data) == string(c.data) {
		return
	}
	c.data = data

	r, master, minion := &c.result, record.Roles["master"], record.Roles["minion"]
	turns := len(master.Turns) + len(minion.Turns)
	r.writes++
	r.largestRecord, r.mostTurns = max(r.largestRecord, len(data)), max(r.mostTurns, turns)

	reach := func(at *time.Duration, reached bool) {
		if reached && *at == 0 {
			*at = time.Since(c.published)
		}
	}
	reach(&r.firstTurn, turns > 0)
	reach(&r.mastersDone, master.Stable == after.Short())
	reach(&r.stable, minion.Stable == after.Short() && minion.Done == len(c.nodes)-masters)
}

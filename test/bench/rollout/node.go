package main

import (
	"context"
	"log/slog"
	"reflect"
	"time"

	"rekindle/agent/config"
	"rekindle/agent/readiness"
	"rekindle/agent/rollout"
	"rekindle/agent/sleep"
)

// The delays of the world around the roll-out.
const (
	prepareTime = 5 * time.Second
	applyTime   = 10 * time.Second
	apiHop      = time.Second // from a patch of a Node until its watcher has it
	gossipTime  = 3 * time.Second
)

// node is a healthy machine. It implements rollout.Machine and rollout.Cluster.
type node struct {
	cluster  *cluster
	name     string
	master   bool
	follower *rollout.Follower

	wake, reported chan struct{}

	report            rollout.Report
	granted, answered *rollout.Request // as the leader and as the node know it
	answer            rollout.Answer
}

func newNode(c *cluster, name string, master bool) *node {
	n := &node{cluster: c, name: name, master: master, wake: make(chan struct{}, 1), reported: make(chan struct{}, 1)}
	n.follower = &rollout.Follower{Machine: n, Cluster: n, Logger: slog.New(slog.DiscardHandler),
		Save: func(context.Context, rollout.Memory) error { return nil }}
	return n
}

func signal(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default: // one is already pending
	}
}

// follow boots the node, and steps its Follower as the agent does.
func (n *node) follow(ctx context.Context) {
	self := rollout.Self{Role: "minion", Server: n.master}
	if n.master {
		self.Role = "master"
	}
	n.follower.Choose(ctx, rollout.View{Newest: before}, self)
	n.follower.Loaded(before, n.name, config.Default().Timeouts.Unit)
	n.follower.Up()

	for {
		pause, _ := n.follower.Step(ctx) // Apply never asks for a restart
		select {
		case <-ctx.Done():
			return
		case <-n.wake:
		case <-time.After(pause):
		}
	}
}

// receive passes an answer to the node. The caller holds the cluster's lock.
func (n *node) receive(request *rollout.Request, answer rollout.Answer) {
	if request != n.answered || answer != n.answer {
		n.answered, n.answer = request, answer
		signal(n.wake)
	}
}

// count adds a minion's requests to the store.
func (n *node) count(requests int) {
	n.cluster.mu.Lock()
	defer n.cluster.mu.Unlock()
	if !n.master {
		n.cluster.result.requests += requests
	}
}

func (n *node) Prepare(ctx context.Context, _ string) (rollout.Change, error) {
	n.count(1)
	return rollout.Change{What: "kubelet.service", Rollout: limits, Limit: config.Default().Timeouts.Unit}, sleep.For(ctx, prepareTime)
}

func (n *node) Apply(ctx context.Context, _ string, _ bool) error {
	n.count(1)
	return sleep.For(ctx, applyTime)
}

func (*node) Check(context.Context) []readiness.Failure    { return nil }
func (*node) Lock(context.Context, string) (func(), error) { return func() {}, nil }
func (*node) Settle(context.Context, ...string) error      { return nil }

func (n *node) Look(context.Context, string) (rollout.View, error) {
	n.count(3) // the manifest and two records
	n.cluster.mu.Lock()
	defer n.cluster.mu.Unlock()
	return rollout.View{Newest: n.cluster.newest, Record: n.cluster.record}, nil
}

func (n *node) Report(ctx context.Context, r rollout.Report, _ rollout.View) rollout.Answer {
	c := n.cluster
	c.mu.Lock()
	defer c.mu.Unlock()

	changed := !reflect.DeepEqual(r, n.report)
	n.report = r
	switch {
	case changed && n.master:
		signal(n.reported)
	case changed:
		c.later(ctx, apiHop, func() { c.workers[n.name] = r })
	}

	if r.Request == nil || r.Request != n.answered {
		return rollout.Answer{}
	}
	return n.answer
}

package main

import (
	"context"
	"log/slog"
	"reflect"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/client-go/util/flowcontrol"

	"rekindle/agent/health/readiness"
	"rekindle/agent/rollout/choice"
	"rekindle/agent/rollout/follower"
	"rekindle/agent/rollout/masters"
	"rekindle/agent/rollout/memory"
	"rekindle/agent/rollout/record"
	"rekindle/agent/rollout/worker"
	"rekindle/internal/sleep"
)

// node is a healthy machine. It implements follower.Machine and follower.Cluster, and stands in for the rollout.Coordinator.
type node struct {
	name   string
	self   choice.Node
	store  *meter
	client client

	follower follower.Follower
	worker   worker.Reporter // on a minion
	decider  masters.Decider // on a master

	wake, reported chan struct{}
	report         atomic.Pointer[record.NodeReport] // a master's last
	podRuns        time.Time

	mu     sync.Mutex
	object *corev1.Node // as its watchers see it
}

func newNode(c *cluster, name string, self choice.Node, store *meter) *node {
	n := &node{name: name, self: self, store: store, object: c.api.Get(name),
		wake: make(chan struct{}, 1), reported: make(chan struct{}, 1)}
	n.client = client{cluster: c, limiter: flowcontrol.NewTokenBucketRateLimiter(patchRate, patchBurst)}
	n.follower = follower.Follower{Machine: n, Cluster: n, Logger: slog.New(slog.DiscardHandler),
		Save: func(context.Context, memory.Memory) error { return nil }}
	n.worker.Awaits, n.decider.Logger = n.follower.Awaits, n.follower.Logger
	n.report.Store(new(record.NodeReport))
	return n
}

func nudge(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default: // one is already pending
	}
}

// see passes a Node to its watchers. Timers that are due together fire in any order, so it drops an older version.
func (n *node) see(object *corev1.Node) {
	version := func(of *corev1.Node) int {
		number, _ := strconv.Atoi(of.ResourceVersion) // rollouttest counts them
		return number
	}

	n.mu.Lock()
	defer n.mu.Unlock()
	if version(object) > version(n.object) {
		n.object = object
		nudge(n.wake)
	}
}

func (n *node) watched() *corev1.Node {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.object
}

// follow boots the node, and steps its Follower.
func (n *node) follow(ctx context.Context) {
	n.follower.Choose(ctx, record.View{Newest: before}, n.self)
	n.follower.Loaded(before, n.name, defaults.Timeouts.Unit)
	n.follower.Up()

	for ctx.Err() == nil {
		pause, _ := n.follower.Step(ctx) // Apply never asks for a restart
		select {
		case <-ctx.Done():
		case <-n.wake:
		case <-time.After(pause):
		}
	}
}

func (*node) Prepare(ctx context.Context, _ string) (follower.Change, error) {
	change := follower.Change{What: "kubelet.service", Rollout: defaults.Rollout, Limit: defaults.Timeouts.Unit}
	return change, sleep.About(ctx, prepareTime)
}

func (n *node) Apply(ctx context.Context, _ string, _ bool) error {
	err := sleep.About(ctx, applyTime)
	n.podRuns = time.Now().Add(sleep.Jitter(podTime))
	return err
}

func (n *node) Check(context.Context) (all []readiness.Failure) {
	if n.client.broken.Load() {
		all = append(all, readiness.Failure{Component: readiness.ComponentNode, Why: errAway.Error(), Shared: true, Outage: true})
	}
	if time.Now().Before(n.podRuns) {
		all = append(all, readiness.Failure{Component: readiness.ComponentPod, Why: "it is starting", Unknown: true})
	}
	return all
}

func (*node) Lock(context.Context, string, bool) (func(), error) { return func() {}, nil }
func (*node) Settle(context.Context, ...string) error            { return nil }

func (n *node) Look(ctx context.Context, unless string) (v record.View, err error) {
	v.Newest = n.store.newest(ctx)
	if v.Newest.ID != unless {
		v.Record, err = record.Read(ctx, n.store)
	}
	return v, err
}

func (n *node) Report(ctx context.Context, own record.NodeReport, v record.View) record.Answer {
	if n.self.Server {
		if was := n.report.Swap(&own); !reflect.DeepEqual(*was, own) {
			nudge(n.reported)
		}
		return n.decider.Answer(own.Request)
	}

	l := worker.Link{Name: n.name, Registers: true, Patience: defaults.Timeouts.Turn, Records: n.store, Own: n.watched(),
		Patch: n.client.Patch}
	if n.client.broken.Load() {
		l.OwnError = errAway
	}
	return n.worker.Report(ctx, l, own, v)
}

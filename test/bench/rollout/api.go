package main

import (
	"context"
	"errors"
	"math/rand/v2"
	"sync/atomic"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/client-go/util/flowcontrol"

	"rekindle/agent/rollout/masters"
)

var errAway = errors.New("connection refused")

// client is one node's connection to the API. It implements masters.NodeAPI.
type client struct {
	cluster *cluster
	limiter flowcontrol.RateLimiter
	broken  atomic.Bool // its watch has failed, and has not been opened again
}

func (c *client) Patch(ctx context.Context, name string, patch map[string]any) error {
	if err := c.limiter.Wait(ctx); err != nil {
		return err
	}
	if !pass(ctx, patchTime) || c.cluster.away.Load() {
		return errAway
	}

	c.cluster.patches.Add(1)
	if err := c.cluster.api.Patch(ctx, name, patch); err != nil {
		return err
	}
	n, patched := c.cluster.nodes[name], c.cluster.api.Get(name)
	c.cluster.later(apiHop, func() { n.see(patched) })
	return nil
}

func (c *client) Drain(ctx context.Context, name string) string {
	return c.cluster.api.Drain(ctx, name)
}

// led returns what the Node controller tells the leading master, or nil while that has no API.
func (c *cluster) led() *masters.NodeView {
	if c.leader.client.broken.Load() {
		return nil
	}

	l := &masters.NodeView{API: &c.leader.client, Nodes: map[string]*corev1.Node{}, Instances: c.instances}
	for name, n := range c.nodes {
		l.Nodes[name] = n.watched()
	}
	return l
}

// beginOutage takes the API away. The Nodes stay Ready, since the controller that would change that needs the API too.
func (c *cluster) beginOutage() {
	c.away.Store(true)
	c.later(c.outage, func() { c.away.Store(false) })

	for _, n := range c.nodes {
		n.client.broken.Store(true)
		nudge(n.wake)
		c.later(c.outage+rand.N(reconnectTime), func() {
			n.client.broken.Store(false)
			nudge(n.wake)
		})
	}
}

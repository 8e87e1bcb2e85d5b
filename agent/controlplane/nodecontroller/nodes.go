// Package nodecontroller manages the cluster's Nodes. It initialises them if no cloud controller does, applies labels and taints from instance
// tags, and removes the Nodes of terminated instances.
//
// One master at a time runs the Controller. Decide, a pure function, determines each change to a Node. To add a change, add it there.
package nodecontroller

import (
	"cmp"
	"context"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"rekindle/agent/aws"
	"rekindle/agent/discovery/grant"
	"rekindle/agent/kube"
	"rekindle/internal/latest"
	"rekindle/internal/sleep"
)

const (
	// reconcileInterval is how often the controller reconciles when no Node changes. It is the precision of all other time limits.
	reconcileInterval = time.Second
	reconcileDelay    = 100 * time.Millisecond // batches changes that arrive together

	// EC2 is queried for an instance when its Node's state changes, and then with backoff between these intervals. Shorter ones replace the
	// pods of a terminated instance sooner, but use more of the account's request rate.
	minPollInterval = 2 * time.Second
	maxPollInterval = time.Minute
	// sweepInterval is how often the instances of healthy Nodes are queried, and so how long a Node may show an old public address.
	sweepInterval = 10 * time.Minute
)

// Controller manages the Nodes. All fields but Replace, Observe and Entitlements are required.
type Controller struct {
	Client *kube.Client
	EC2    *EC2
	// Silent returns the instances that other nodes cannot reach. That proves nothing, but triggers an EC2 query.
	Silent  func() map[string]bool
	Logger  *slog.Logger
	Replace Replacing
	Observe Observing
	// Entitlements gets what each instance has a right to, and nil when the Controller stops.
	Entitlements *latest.Value[map[string]grant.Entitlement]

	cloud   cloud
	queries map[string]*instanceQuery
	backoff sleep.Pacer // after failures of EC2
	logged  map[string]string
}

// instanceQuery holds an instance's polling schedule and EC2's last response.
type instanceQuery struct {
	symptoms string // the Node's state when the schedule started
	poll     sleep.Pacer
	instance Instance
	// shared is the Node's name while it is Ready and not the instance's ID. heir has that name, after the instance has ended.
	shared string
	heir   Instance
}

// Run manages the Nodes until ctx ends.
func (c *Controller) Run(ctx context.Context) {
	c.queries, c.logged = map[string]*instanceQuery{}, map[string]string{}
	c.backoff = sleep.Pacer{}
	nodes, verified := latest.New[map[string]*corev1.Node](), latest.New[map[string]*corev1.Node]()
	_, changed, _ := nodes.Get()
	var wg sync.WaitGroup
	defer wg.Wait()
	defer c.publishEntitlements(nil)
	wg.Go(func() {
		kube.FollowAll(ctx, c.Client, kube.Nodes, c.Logger, func(all map[string]*corev1.Node, err error) {
			if err == nil { // stale Nodes are safe: a change applies only to the version that it was decided for
				nodes.Set(all, nil)
			}
		})
	})
	if c.Replace != nil {
		wg.Go(func() {
			c.Replace(ctx, c.Client, func() map[string]*corev1.Node {
				all, _, _ := verified.Get()
				return all
			})
		})
	}
	for {
		select {
		case <-ctx.Done():
			return
		case <-changed:
			if sleep.For(ctx, reconcileDelay) != nil {
				return
			}
		case <-time.After(reconcileInterval):
		}
		var all map[string]*corev1.Node
		all, changed, _ = nodes.Get()
		c.reconcile(ctx, all)
		verified.Set(c.verifiedNodes(all), nil)
	}
}

// reconcile makes one pass over all Nodes.
func (c *Controller) reconcile(ctx context.Context, nodes map[string]*corev1.Node) {
	c.refreshInstances(ctx, nodes)
	c.publishEntitlements(c.entitlements(nodes))
	initialiser := c.cloud.state(ctx, c.Client, slices.ContainsFunc(slices.Collect(maps.Values(nodes)), uninitialised))
	for _, name := range slices.Sorted(maps.Keys(nodes)) {
		seen := Seen{Node: nodes[name], Cloud: initialiser, Now: time.Now()}
		id := c.EC2.instance(nodes[name])
		if id == "" || ctx.Err() != nil {
			continue // not an instance of this region
		}
		if q := c.queries[id]; q != nil {
			seen.Instance = q.instance
		}
		change := Decide(seen)
		if change.Why == "" {
			continue
		}
		c.logChange(ctx, name, change.Why, c.apply(ctx, nodes[name], change))
	}
	if c.Observe != nil && nodes != nil {
		c.Observe(ctx, c.Client, nodes, c.identities(nodes))
	}
	maps.DeleteFunc(c.logged, func(name, _ string) bool { return nodes[name] == nil })
}

// logChange logs a change to a Node. It skips repeats, and conflicts, which the next pass resolves.
func (c *Controller) logChange(ctx context.Context, node, why string, err error) {
	if apierrors.IsConflict(err) || apierrors.IsNotFound(err) || ctx.Err() != nil {
		return
	}
	level := slog.LevelInfo
	if err != nil {
		level, why = slog.LevelWarn, why+": "+err.Error()
	}
	if c.logged[node] != why {
		c.logged[node] = why
		c.Logger.Log(ctx, level, "node", "node", node, "change", why)
	}
}

// refreshInstances queries EC2 for all instances that are due. A call costs the same for one instance as for a hundred, so batches are
// filled with those due next. Otherwise thousands of Nodes would each cause their own call.
func (c *Controller) refreshInstances(ctx context.Context, nodes map[string]*corev1.Node) {
	now, silent := time.Now(), c.Silent()
	exists := map[string]bool{}
	due := 0
	for _, node := range nodes {
		id := c.EC2.instance(node)
		if id == "" {
			continue
		}
		exists[id] = true
		symptoms := symptomsOf(node, silent[id])
		q := c.queries[id]
		if q == nil || q.symptoms != symptoms {
			was := cmp.Or(q, new(instanceQuery))
			q = &instanceQuery{symptoms: symptoms, poll: sleep.Pacer{Next: now}, instance: was.instance, heir: was.heir}
			c.queries[id] = q
		}
		if q.shared = ""; node.Name != id && ready(node) {
			q.shared = node.Name
		}
		if q.poll.Due(now) {
			due++
		}
	}
	maps.DeleteFunc(c.queries, func(id string, _ *instanceQuery) bool { return !exists[id] })
	if due == 0 || !c.backoff.Due(now) {
		return
	}
	ids := slices.SortedFunc(maps.Keys(c.queries), func(a, b string) int { return c.queries[a].poll.Next.Compare(c.queries[b].poll.Next) })
	ids = ids[:min(len(ids), (due+batchSize-1)/batchSize*batchSize)]
	instances, err := c.EC2.query(ctx, ids)
	if err != nil {
		c.backoff.Pause(now, time.Second, maxPollInterval) // the whole account shares the rate limit
		c.Logger.Log(ctx, map[bool]slog.Level{true: slog.LevelWarn, false: slog.LevelDebug}[c.backoff.Count == 3], "nodes: EC2", "error", err)
		return
	}
	c.backoff = sleep.Pacer{}
	for _, id := range ids {
		q := c.queries[id]
		q.instance = instances[id]
		c.findHeir(ctx, q)
		switch {
		case q.instance.State == aws.ShuttingDown:
			q.poll = sleep.Pacer{} // StatefulSet pods are waiting for it to terminate
		case q.symptoms == "" && q.instance.State == aws.Running:
			q.poll = sleep.Pacer{Next: now.Add(sweepInterval)}
			continue
		case !q.poll.Due(now):
			q.poll.Count = max(0, q.poll.Count-1) // it only filled the batch, so its pause does not grow
		}
		q.poll.Pause(now, minPollInterval, maxPollInterval)
	}
}

// symptomsOf describes anything unusual about a Node that warrants an EC2 query, or returns "".
func symptomsOf(node *corev1.Node, silent bool) (text string) {
	if !ready(node) {
		text += " not ready"
	}
	if silent {
		text += " silent"
	}
	if hasTaint(node, taintShutdown) || hasTaint(node, corev1.TaintNodeOutOfService) {
		text += " tainted"
	}
	return text
}

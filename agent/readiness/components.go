package readiness

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"rekindle/agent/discovery"
	"rekindle/agent/etcd"
	"rekindle/agent/kubelet"
	"rekindle/agent/node"
	"rekindle/agent/plan"
	"rekindle/agent/reasons"
	"rekindle/agent/status"
)

// problem is a failure that keeps the node from being ready, with what the status says about it.
type problem struct {
	Failure
	reason reasons.Reason
	hint   string
	outage bool // the cluster is down, as far as this node can tell
}

// err returns the problem as the status shows it.
func (p problem) err() error {
	if p.Component == ComponentNode {
		return reasons.Fail(p.reason, p.hint, errors.New(p.Why))
	}
	return reasons.Fail(p.reason, p.hint, fmt.Errorf("%s: %s", p.Component, oneLine(p.Why)))
}

func failuresOf(problems []problem) (all []Failure) {
	for _, p := range problems {
		all = append(all, p.Failure)
	}
	return all
}

const podHint = "read `crictl ps -a` and /var/log/pods on this node"

// components is the result of one check of the node's etcd members, API server and static pods.
type components struct {
	controlPlane []problem // etcd's pods, its members, the API server's pod, and its readiness
	otherPods    []problem // these may need the Node
	pods         []kubelet.Pod
}

// checkComponents probes all components at once, so one that hangs does not delay the others.
func (t *Tracker) checkComponents(ctx context.Context, n *node.Node) (c components) {
	members := make([][]problem, len(n.Want.Etcd))
	var api, etcdPods, apiPod []problem
	var checks sync.WaitGroup
	for i, member := range n.Want.Etcd {
		checks.Go(func() { members[i] = memberProblems(ctx, member) })
	}
	checks.Go(func() { api = t.apiProblems(ctx, n.Want) })
	c.pods = t.staticPods().Check(ctx, n.Want, n.Facts.Instance.PrivateIPv4)
	checks.Wait()

	for _, pod := range c.pods {
		if pod.Why == "" {
			continue
		}
		failure := Failure{Component: "pod " + pod.Name, Why: pod.Why, Starts: pod.Starts}
		p := problem{Failure: failure, reason: reasons.NodeNotReady, hint: podHint}
		switch {
		case slices.ContainsFunc(n.Want.Etcd, func(member plan.Etcd) bool { return pod.Name == "etcd-"+member.Name }):
			etcdPods = append(etcdPods, p)
		case pod.Name == "kube-apiserver":
			p.Shared = len(n.Want.Etcd) == 0 // its liveness probe includes etcd
			apiPod = append(apiPod, p)
		default:
			p.Extra = true
			c.otherPods = append(c.otherPods, p)
		}
	}

	c.controlPlane = slices.Concat(etcdPods, slices.Concat(members...), apiPod, api)
	return c
}

func (t *Tracker) staticPods() *kubelet.StaticPods {
	t.podsOnce.Do(func() { t.pods = &kubelet.StaticPods{Base: t.Base} })
	return t.pods
}

func memberProblems(ctx context.Context, member plan.Etcd) []problem {
	err := etcd.Healthy(ctx, member)
	if err == nil {
		return nil
	}

	p := problem{Failure: Failure{Component: ComponentEtcd + member.Name, Why: err.Error()}, reason: reasons.NodeNotReady, hint: podHint}
	switch {
	case etcd.IsLeaderless(err):
		p.Shared, p.outage = true, true
		p.hint = "run `rekindle status` on the other etcd nodes, and check that this node reaches them"
	case member.Unit != "":
		p.hint = "read `journalctl -u " + member.Unit + "`"
	}
	return []problem{p}
}

func (t *Tracker) apiProblems(ctx context.Context, want *plan.Plan) []problem {
	err := t.APIHealthy(ctx, want)
	if err == nil {
		return nil
	}
	failure := Failure{Component: "API server", Why: err.Error(), Shared: len(want.Etcd) == 0}
	return []problem{{Failure: failure, reason: reasons.NodeNotReady, hint: podHint}}
}

// nodeProblems returns why the Node is of no use, if it is not. An open watch can outlast the API server's health, so a node without an
// API server also heeds what the masters say about themselves.
func (t *Tracker) nodeProblems(want *plan.Plan, current status.Node) []problem {
	p := problem{Failure: Failure{Component: ComponentNode, Shared: true}}
	others, _, _ := t.Others.Get()
	_, isMaster := node.OwnServer(want)

	switch {
	case !isMaster && mastersAreDown(others):
		p.Why, p.reason, p.outage = "no master has a healthy API server", reasons.APIServerSilent, true
		p.hint = "run `rekindle status` on a master"
	case !current.Ready:
		p.Why, p.reason, p.hint = current.Message, current.Reason, current.Hint
		p.outage = current.Reason == reasons.APIServerSilent
		p.Shared = current.Reason != reasons.NodeNotReady // the kubelet's own finding
	default:
		return nil
	}
	return []problem{p}
}

// mastersAreDown reports whether there are live masters, and none of them serves.
func mastersAreDown(others []discovery.PeerStatus) bool {
	serves := func(p discovery.PeerStatus) bool {
		return p.IsLiveMaster() && (p.API == discovery.Healthy || p.API == discovery.Leaving)
	}
	return slices.ContainsFunc(others, discovery.PeerStatus.IsLiveMaster) && !slices.ContainsFunc(others, serves)
}

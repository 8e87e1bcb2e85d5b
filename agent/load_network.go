package agent

import (
	"context"
	"slices"
	"time"

	"rekindle/agent/facts"
	"rekindle/agent/network/podnet"
	"rekindle/agent/node"
	"rekindle/agent/status/progress"
	"rekindle/agent/status/reasons"
	"rekindle/internal/sleep"
	"rekindle/roles"
)

// The timeout and retry interval for reading the pod network's owner from the store. A node that boots during a store outage should not
// wait long for an answer that it can get later.
const (
	networkOwnerTimeout = 15 * time.Second
	networkOwnerRetry   = time.Minute
)

// resolveNetworkMode resolves network.mode auto to a mode that the node then keeps, because a change would disconnect running pods.
// Clusters that installed their own CNI plugin before this setting existed keep it.
func (a *Agent) resolveNetworkMode(ctx context.Context, in *node.Inputs) (err error) {
	mode := &in.Config.Network.Mode
	if in.NetworkUnknown != nil {
		*mode = "auto"
	}
	if *mode == "auto" {
		ctx, span := progress.Step(ctx, "network: mode")
		defer func() { span.Done(err) }()
		managed, err := a.ownsPodNetwork(ctx, in)
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		in.NetworkUnknown = err
		a.Recorder.Resolve(reasons.PodNetworkUnknown)
		if err != nil {
			a.Recorder.Warn(reasons.PodNetworkUnknown, "", reasons.Message(err))
			a.resyncLater()
		}
		if !managed {
			*mode = facts.ModeNone
		}
	}
	resolved, err := in.Facts.Instance.PodNetwork(*mode, in.Config.Node.IPFamily)
	if err != nil {
		return reasons.Fail(reasons.ConfigInvalid, "", err)
	}
	*mode = resolved
	return nil
}

// ownsPodNetwork reports whether the cluster uses the agent's pod network. A node that already has it does not query the store.
func (a *Agent) ownsPodNetwork(ctx context.Context, in *node.Inputs) (bool, error) {
	name, err := in.Facts.Instance.NodeName(in.Config.Node.Name)
	if data, errRead := a.Host.Read(podnet.ConfigPath); err == nil && errRead == nil {
		if n, own := podnet.Parse(data); own && n.Node == name {
			return true, nil
		}
	}
	mayWrite := !a.readOnly && holdsKeys(in.Role)
	ctx, cancel := context.WithTimeout(ctx, networkOwnerTimeout)
	defer cancel()
	return podnet.Managed(ctx, in.Records, mayWrite)
}

// holdsKeys reports whether a role has a CA's key. Such nodes are masters or run etcd, and may write to the store.
func holdsKeys(role roles.Role) bool {
	return slices.ContainsFunc(role.Authorities, func(authority roles.Authority) bool { return authority.Key != "" })
}

// resyncLater schedules a resync. It does nothing outside a running agent.
func (a *Agent) resyncLater() {
	if a.Spawn == nil {
		return
	}
	a.Spawn(func(ctx context.Context) {
		if sleep.About(ctx, networkOwnerRetry) == nil {
			a.Resync()
		}
	})
}

package load

import (
	"context"
	"time"

	"rekindle/agent/facts"
	"rekindle/agent/network/podnet"
	"rekindle/agent/node"
	"rekindle/agent/status/progress"
	"rekindle/agent/status/reasons"
	"rekindle/internal/sleep"
)

// The timeout and retry interval for reading the pod network's owner from the store. A node that boots during a store outage should not
// wait long for an answer that it can get later.
const (
	networkOwnerTimeout = 15 * time.Second
	networkOwnerRetry   = time.Minute
)

// ResolveNetworkMode resolves network.mode auto to a mode that the node then keeps, because a change would disconnect running pods.
// Clusters that installed their own CNI plugin before this setting existed keep it.
func (l *Loader) ResolveNetworkMode(ctx context.Context, in *node.Inputs) (err error) {
	mode := &in.Config.Network.Mode
	if in.NetworkUnknown != nil {
		*mode = "auto"
	}
	if *mode == "auto" {
		ctx, span := progress.Step(ctx, "network: mode")
		defer func() { span.Done(err) }()
		managed, err := l.ownsPodNetwork(ctx, in)
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		in.NetworkUnknown = err
		l.Recorder.Resolve(reasons.PodNetworkUnknown)
		if err != nil {
			l.Recorder.Warn(reasons.PodNetworkUnknown, "", reasons.Message(err))
			l.resyncLater()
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
func (l *Loader) ownsPodNetwork(ctx context.Context, in *node.Inputs) (bool, error) {
	name, err := in.Facts.Instance.NodeName(in.Config.Node.Name)
	if data, errRead := l.Host.Read(podnet.ConfigPath); err == nil && errRead == nil {
		if n, own := podnet.Parse(data); own && n.Node == name {
			return true, nil
		}
	}
	mayWrite := l.MayWrite && HoldsKeys(in.Role)
	ctx, cancel := context.WithTimeout(ctx, networkOwnerTimeout)
	defer cancel()
	return podnet.Managed(ctx, in.Records, mayWrite)
}

// resyncLater schedules a resync. It does nothing outside a running agent.
func (l *Loader) resyncLater() {
	if l.Spawn == nil {
		return
	}
	l.Spawn(func(ctx context.Context) {
		if sleep.About(ctx, networkOwnerRetry) == nil {
			l.Resync()
		}
	})
}

package node

import (
	"bytes"
	"context"
	"sync"

	"rekindle/agent/kube"
	"rekindle/internal/sleep"
)

// FollowOwnNode keeps b.OwnNode up to date until ctx ends. On a node that has booted before, it can start before the plan's files are
// in place, so it reconnects when the kubeconfig changes. It calls lost if the Node goes without a deletion.
func (b *Base) FollowOwnNode(ctx context.Context, api API, name string, lost func()) {
	var watching sync.WaitGroup
	defer watching.Wait()

	for {
		config, err := b.Host.Read(kube.NodeConfig)
		var client *kube.Client
		if err == nil {
			client, err = b.Client(api, kube.NodeConfig)
		}
		if err == nil {
			following, stop := context.WithCancel(ctx)
			watching.Go(func() { b.whenChanged(following, kube.NodeConfig, config, stop) })
			kube.FollowLoss(following, client, kube.Nodes, "", name, b.Logger, b.OwnNode.Set, lost)
			stop()
		} else {
			b.OwnNode.Set(nil, err)
		}
		if sleep.About(ctx, RetryPause) != nil {
			return
		}
	}
}

// whenChanged calls do and returns once an apply has changed the file's content. It also returns when ctx ends.
func (b *Base) whenChanged(ctx context.Context, path string, was []byte, do func()) {
	for {
		_, applied, _ := b.Applied.Get()
		if now, err := b.Host.Read(path); err == nil && !bytes.Equal(now, was) {
			do()
			return
		}
		select {
		case <-ctx.Done():
			return
		case <-applied:
		}
	}
}

package nodecontroller

import (
	"context"
	"sync"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/ec2"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"

	"rekindle/agent/discovery/grant"
	"rekindle/agent/etcd"
	"rekindle/agent/kube"
	"rekindle/agent/node"
	"rekindle/agent/node/peer"
	"rekindle/internal/latest"
	"rekindle/internal/sleep"
)

// ec2RequestTimeout bounds one EC2 request about the cluster's Nodes.
const ec2RequestTimeout = 10 * time.Second

// Replacing handles replacement requests until ctx ends. While a request is pending or a Node is silent, seen returns the Nodes that EC2
// has confirmed, by instance ID.
type Replacing func(ctx context.Context, client *kube.Client, seen func() map[string]*corev1.Node)

// Observing is called about once a second with all Nodes, and with what EC2 says about their instances. Both are by Node name. It
// must not block. ctx ends when this master stops leading.
type Observing func(ctx context.Context, client *kube.Client, nodes map[string]*corev1.Node, instances map[string]Identity)

// Signals connect the Controller to the agent's other services.
type Signals struct {
	Replace      Replacing // may be nil
	Observe      Observing
	Entitlements *latest.Value[map[string]grant.Entitlement] // the Controller sets them
	Memory       *etcd.Memory                                // how long instances have been missing
}

// Lead runs the Controller, and the function also, whenever this master is the leader, until ctx ends.
func Lead(ctx context.Context, b *node.Base, cloud node.Cloud, api node.API, s Signals, also func(context.Context, *kube.Client)) {
	if cloud.Clients == nil || cloud.Instance.ID == "" {
		return // instance states are unavailable outside EC2
	}
	for {
		client, err := b.Client(api, kube.AdminConfig)
		if err == nil {
			c := &Controller{Client: client, Silent: silentInstances(b), Replace: s.Replace, Observe: s.Observe, Entitlements: s.Entitlements, Logger: b.Logger, EC2: &EC2{
				Self: cloud.Instance.ID, Region: cloud.Instance.Region, Memory: s.Memory,
				Describe: func(ctx context.Context, input *ec2.DescribeInstancesInput, options ...func(*ec2.Options)) (*ec2.DescribeInstancesOutput, error) {
					ctx, cancel := context.WithTimeout(ctx, ec2RequestTimeout)
					defer cancel()
					return cloud.Clients.DescribeInstancesLimited(ctx, input, options...)
				},
			}}
			kube.Lead(ctx, client, "rekindle-nodes", cloud.Instance.ID, b.Logger, func(ctx context.Context) {
				var wg sync.WaitGroup
				wg.Go(func() { also(ctx, client) })
				c.Run(ctx)
				wg.Wait()
			})
			return
		}
		if sleep.For(ctx, node.RetryPause) != nil { // the plan's files are not in place yet
			return
		}
	}
}

// LabelMaster sets the control plane label on this master's Node once, and again if the Node is recreated. It uses the admin
// certificate, which only masters have, so the instance's tags need not identify it as a master.
func LabelMaster(ctx context.Context, b *node.Base, api node.API) {
	for labelled := types.UID("none yet"); ; {
		own, changed, _ := b.OwnNode.Get()
		if own != nil && own.UID != labelled {
			if err := labelMaster(ctx, b, api, own); err != nil {
				b.Logger.Debug("cannot label this master's Node", "error", err)
				if sleep.For(ctx, node.RetryPause) != nil {
					return
				}
				continue
			}
			labelled = own.UID
		}
		select {
		case <-ctx.Done():
			return
		case <-changed:
		}
	}
}

func labelMaster(ctx context.Context, b *node.Base, api node.API, own *corev1.Node) error {
	if _, ok := own.Labels[LabelControlPlane]; ok {
		return nil
	}
	client, err := b.Client(api, kube.AdminConfig)
	if err != nil {
		return err
	}
	labels := map[string]any{"labels": map[string]string{LabelControlPlane: ""}}
	return client.Patch(ctx, kube.Nodes, "", own.Name, map[string]any{"metadata": labels}, "")
}

// silentInstances returns a function that lists the instances that gossip reports as dead or left.
func silentInstances(b *node.Base) func() map[string]bool {
	return func() map[string]bool {
		all, _, _ := b.Others.Get()
		silent := map[string]bool{}
		for _, p := range all {
			if p.State == peer.Dead || p.State == peer.Left {
				silent[p.Instance] = true
			}
		}
		return silent
	}
}

// Package reach probes the AWS services that a node's successor will need. A running node rarely calls these services, so it would pass its
// trial without them.
//
// Each service gets one request that changes nothing, and that the policy of `rekindle iam` allows. To add a service, add it to
// Services, and to docs/reference/rollout-rules.md.
package reach

import (
	"cmp"
	"context"
	"slices"

	awssdk "github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"
	"github.com/aws/aws-sdk-go-v2/service/kms"
	"github.com/aws/aws-sdk-go-v2/service/sts"

	"rekindle/agent/aws"
	"rekindle/agent/config"
	"rekindle/agent/discovery/route53"
)

// Service is an AWS service, with the request that tries it.
type Service struct {
	Name    string
	ForBoot bool // a new node does not go into service without it
	Ask     func(context.Context, *aws.Clients) error
}

// Node has the facts that decide which services a node needs, and may call.
type Node struct {
	Config   *config.Config
	Instance string
	Group    string // its Auto Scaling group, if its tags name one
	Server   bool   // it has an API server or etcd
	Master   bool   // it has an API server
	Volumes  bool   // it attaches EBS volumes
}

// Services returns the services that a node needs, besides the store. A minion needs none by default.
func Services(n Node) []Service {
	all := []Service{
		{Name: "EC2", Ask: n.ec2(), ForBoot: n.Server},
		{Name: "STS", Ask: n.sts()},
		{Name: "Auto Scaling", Ask: n.autoScaling(), ForBoot: n.Config.Lifecycle.LaunchHook != ""},
		{Name: "KMS", Ask: n.kms(), ForBoot: true},
		{Name: "Route 53", Ask: n.route53()},
	}
	return Only(all, func(s Service) bool { return s.Ask != nil })
}

// Only returns the wanted services. A generic function over Service would link all of the SDK's operations (docs/decisions/005).
func Only(all []Service, wanted func(Service) bool) (some []Service) {
	for _, s := range all {
		if wanted(s) {
			some = append(some, s)
		}
	}
	return some
}

// request is Service.Ask. It is nil for a service that the node does not need.
type request = func(context.Context, *aws.Clients) error

func errorOf[T any](_ T, err error) error { return err }

// ec2 lists only what is attached to this instance, so the answer is small in any account.
func (n Node) ec2() request {
	once := func(o *ec2.Options) { o.Retryer = awssdk.NopRetryer{} }
	own := func(name string) []types.Filter { return []types.Filter{{Name: &name, Values: []string{n.Instance}}} }
	addresses := n.Config.Addresses
	attachesAddress := addresses.ElasticIP != "" || addresses.NetworkInterface != ""
	if !n.Server && !n.Volumes && !attachesAddress {
		return nil
	}

	return func(ctx context.Context, c *aws.Clients) error {
		switch {
		case n.Server:
			return errorOf(c.EC2().DescribeInstances(ctx, &ec2.DescribeInstancesInput{Filters: own("instance-id")}, once))
		case n.Volumes:
			return errorOf(c.EC2().DescribeVolumes(ctx, &ec2.DescribeVolumesInput{Filters: own("attachment.instance-id")}, once))
		case addresses.ElasticIP != "":
			return errorOf(c.EC2().DescribeAddresses(ctx, &ec2.DescribeAddressesInput{Filters: own("instance-id")}, once))
		}
		in := &ec2.DescribeNetworkInterfacesInput{Filters: own("attachment.instance-id")}
		return errorOf(c.EC2().DescribeNetworkInterfaces(ctx, in, once))
	}
}

// sts probes STS, which a master calls for each join. GetCallerIdentity needs no permission.
func (n Node) sts() request {
	if !n.Master {
		return nil
	}
	return func(ctx context.Context, c *aws.Clients) error {
		return errorOf(c.STS().GetCallerIdentity(ctx, nil, func(o *sts.Options) { o.Retryer = awssdk.NopRetryer{} }))
	}
}

// noHook is the name of a hook that no group has. The IAM policy for hooks allows no read request. So the node sends a heartbeat for this
// hook, and Auto Scaling answers that it finds no such action.
const noHook = "rekindle-probe"

func (n Node) autoScaling() request {
	once := func(o *autoscaling.Options) { o.Retryer = awssdk.NopRetryer{} }
	hooks := n.Config.Lifecycle.LaunchHook+n.Config.Lifecycle.TerminationHook != ""
	switch {
	case n.Master && n.Config.Health.Does(config.HealthReplace), hooks && n.Group == "":
		return func(ctx context.Context, c *aws.Clients) error {
			in := &autoscaling.DescribeAutoScalingInstancesInput{InstanceIds: []string{n.Instance}}
			return errorOf(c.AutoScaling().DescribeAutoScalingInstances(ctx, in, once))
		}
	case hooks:
		return func(ctx context.Context, c *aws.Clients) error {
			in := &autoscaling.RecordLifecycleActionHeartbeatInput{AutoScalingGroupName: &n.Group, InstanceId: &n.Instance,
				LifecycleHookName: new(noHook)}
			return errorOf(c.AutoScaling().RecordLifecycleActionHeartbeat(ctx, in, once))
		}
	}
	return nil
}

// kms encrypts a word with the key that seals the CAs, or else with a key for Secrets.
func (n Node) kms() request {
	var keys []string
	if n.Server && n.Config.PKI.Seal {
		keys = append(keys, n.Config.PKI.KMSKey)
	}
	if n.Master {
		keys = append(keys, n.Config.Kubernetes.EncryptionKeys...)
	}
	keys = slices.DeleteFunc(keys, func(key string) bool { return key == config.Unencrypted })
	if len(keys) == 0 {
		return nil
	}

	return func(ctx context.Context, c *aws.Clients) error {
		in := &kms.EncryptInput{KeyId: &keys[0], Plaintext: []byte("probe")}
		return errorOf(c.KMS().Encrypt(ctx, in, func(o *kms.Options) { o.Retryer = awssdk.NopRetryer{} }))
	}
}

func (n Node) route53() request {
	d := n.Config.Discovery
	hasZone := d.Mode == "route53" || d.Mode != "gossip" && d.ZoneID+d.ZoneName != ""
	if !n.Master || !hasZone {
		return nil
	}

	return func(ctx context.Context, c *aws.Clients) error {
		client, err := route53.NewClient(ctx, c)
		switch {
		case err != nil:
			return err
		case d.ZoneID != "":
			return errorOf(client.Zone(ctx, d.ZoneID))
		}
		return errorOf(client.ZonesNamed(ctx, cmp.Or(d.ZoneName, "invalid.")))
	}
}

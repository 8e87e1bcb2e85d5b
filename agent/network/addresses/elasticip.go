package addresses

import (
	"context"
	"fmt"
	"net/netip"
	"strings"

	sdk "github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"rekindle/agent/status/reasons"
)

func (r *reconciler) elasticIPs(tag string) *pool {
	return &pool{name: "elastic IP address", tag: tag, reason: reasons.ElasticIPMissing, find: r.findIPs, take: r.associate,
		released: true, setUp: func(ctx context.Context) error { r.resyncOnNewIP(ctx); return nil }}
}

func (r *reconciler) findIPs(ctx context.Context, tagged types.Filter) (all []item, err error) {
	found, err := r.clients.EC2().DescribeAddresses(ctx, &ec2.DescribeAddressesInput{Filters: []types.Filter{tagged}})
	if err != nil {
		return nil, err
	}
	for _, a := range found.Addresses {
		all = append(all, item{id: sdk.ToString(a.AllocationId), mine: sdk.ToString(a.InstanceId) == r.self.ID, free: a.AssociationId == nil})
	}
	return all, nil
}

// associate associates an address with the primary interface. EC2 accepts an instance ID only if the instance has a single interface.
func (r *reconciler) associate(ctx context.Context, id string) error {
	primary, err := r.metadata.Get(ctx, "meta-data/network/interfaces/macs/"+r.self.MAC+"/interface-id")
	if err != nil {
		return err
	}
	at := strings.TrimSpace(string(primary))
	// EC2 may replace an address that an operator gave to this node.
	given, err := r.clients.EC2().DescribeAddresses(ctx, &ec2.DescribeAddressesInput{Filters: []types.Filter{
		filter("network-interface-id", at), filter("private-ip-address", r.self.PrivateIPv4.String())}})
	if err != nil {
		return err
	}
	if len(given.Addresses) > 0 {
		return reasons.Fail(reasons.ElasticIPMissing, "give it the tag, or disassociate it",
			fmt.Errorf("the node has %s, which does not have the tag", sdk.ToString(given.Addresses[0].PublicIp)))
	}
	_, err = r.clients.EC2().AssociateAddress(ctx, &ec2.AssociateAddressInput{
		AllocationId: &id, NetworkInterfaceId: &at, AllowReassociation: sdk.Bool(false)})
	return err
}

// resyncOnNewIP triggers a resync when the metadata service reports a new public address, which lags behind the association.
func (r *reconciler) resyncOnNewIP(ctx context.Context) {
	text, err := r.metadata.Get(ctx, "meta-data/public-ipv4")
	if err != nil {
		r.Logger.Debug("addresses: metadata", "error", err)
		return
	}
	if public, err := netip.ParseAddr(strings.TrimSpace(string(text))); err == nil && public != r.public {
		r.public = public
		r.Resync()
	}
}

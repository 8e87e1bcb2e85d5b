package addresses

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	sdk "github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"rekindle/agent/status/reasons"
)

// secondaryInterface is a network interface other than the primary one.
type secondaryInterface struct {
	*reconciler
	own            types.NetworkInterface // as last described by EC2
	appliedAddress string                 // the address that the plan was applied with
}

func (r *reconciler) networkInterfaces(tag string) *pool {
	s := &secondaryInterface{reconciler: r}
	return &pool{name: "network interface", tag: tag, reason: reasons.NetworkInterfaceMissing, find: s.find, take: s.attach, setUp: s.configure}
}

func (s *secondaryInterface) describe(ctx context.Context, filters ...types.Filter) ([]types.NetworkInterface, error) {
	found, err := s.clients.EC2().DescribeNetworkInterfaces(ctx, &ec2.DescribeNetworkInterfacesInput{Filters: filters})
	if err != nil {
		return nil, err
	}
	return found.NetworkInterfaces, nil
}

// find searches only the node's zone, because EC2 cannot attach interfaces from other zones.
func (s *secondaryInterface) find(ctx context.Context, tagged types.Filter) (all []item, err error) {
	found, err := s.describe(ctx, tagged, filter("availability-zone", s.self.Zone))
	s.own = types.NetworkInterface{}
	for _, n := range found {
		mine := n.Attachment != nil && sdk.ToString(n.Attachment.InstanceId) == s.self.ID
		if mine {
			s.own = n
		}
		all = append(all, item{id: sdk.ToString(n.NetworkInterfaceId), mine: mine, free: n.Status == types.NetworkInterfaceStatusAvailable})
	}
	return all, err
}

// attach uses the first network card, which must be specified explicitly: https://github.com/cilium/cilium/pull/42512
func (s *secondaryInterface) attach(ctx context.Context, id string) error {
	attached, err := s.describe(ctx, filter("attachment.instance-id", s.self.ID))
	if err != nil {
		return err
	}
	card, index := int32(0), int32(1)
	for slices.ContainsFunc(attached, func(n types.NetworkInterface) bool {
		return n.Attachment != nil && sdk.ToInt32(n.Attachment.NetworkCardIndex) == card && sdk.ToInt32(n.Attachment.DeviceIndex) == index
	}) {
		index++
	}
	_, err = s.clients.EC2().AttachNetworkInterface(ctx, &ec2.AttachNetworkInterfaceInput{
		DeviceIndex: &index, NetworkCardIndex: &card, InstanceId: &s.self.ID, NetworkInterfaceId: &id})
	return err
}

// configure sets up the interface and triggers a resync, so that the certificates include its address.
func (s *secondaryInterface) configure(ctx context.Context) error {
	if s.own.Attachment == nil {
		return errors.New("EC2 is attaching it")
	}
	index := int(sdk.ToInt32(s.own.Attachment.DeviceIndex))
	if index == 0 || s.Host.Simulated() { // a node rooted in a directory shares the machine's network
		return nil
	}
	mac, text := sdk.ToString(s.own.MacAddress), sdk.ToString(s.own.PrivateIpAddress)
	address, err := netip.ParseAddr(text)
	if err != nil {
		return err
	}
	network, err := s.metadata.Get(ctx, "meta-data/network/interfaces/macs/"+mac+"/subnet-ipv4-cidr-block")
	if err != nil {
		return fmt.Errorf("its subnet: %w", err)
	}
	subnet, err := netip.ParsePrefix(strings.TrimSpace(string(network)))
	if err == nil {
		err = configureLink(mac, address, subnet.Masked().Addr().Next(), index) // the VPC's router has the first address
	}
	if err == nil && s.appliedAddress != text {
		s.appliedAddress = text
		s.Resync()
	}
	return err
}

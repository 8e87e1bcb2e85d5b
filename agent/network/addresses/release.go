package addresses

import (
	"context"
	"strings"

	sdk "github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"rekindle/agent/aws"
	"rekindle/agent/config"
	"rekindle/agent/node"
)

// Release frees the elastic IP address of a node that is ending, for a successor that waits for it. An address without the tag stays.
func Release(ctx context.Context, cloud node.Cloud, s config.Addresses) error {
	if s.ElasticIP == "" {
		return nil
	}
	key, value, _ := strings.Cut(s.ElasticIP, "=")
	found, err := cloud.Clients.EC2().DescribeAddresses(ctx, &ec2.DescribeAddressesInput{Filters: []types.Filter{filter("tag:"+key, value)}})
	if err != nil {
		return aws.Explain(err)
	}

	for _, a := range found.Addresses {
		if sdk.ToString(a.InstanceId) != cloud.Instance.ID {
			continue
		}
		// The ID is that of this one association, so a late request cannot take the address from the successor.
		if _, err := cloud.Clients.EC2().DisassociateAddress(ctx, &ec2.DisassociateAddressInput{AssociationId: a.AssociationId}); err != nil {
			return aws.Explain(err)
		}
	}
	return nil
}

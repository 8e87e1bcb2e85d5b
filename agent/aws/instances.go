package aws

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"strings"
	"sync"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"
	smithyhttp "github.com/aws/smithy-go/transport/http"
	"golang.org/x/sync/errgroup"
)

// DescribeInstances is the signature of the EC2 client's method.
type DescribeInstances = func(context.Context, *ec2.DescribeInstancesInput, ...func(*ec2.Options)) (*ec2.DescribeInstancesOutput, error)

// DescribeInstances queries EC2, creating the client on first use.
func (c *Clients) DescribeInstances(ctx context.Context, in *ec2.DescribeInstancesInput, options ...func(*ec2.Options)) (*ec2.DescribeInstancesOutput, error) {
	return c.EC2().DescribeInstances(ctx, in, options...)
}

// By default, EC2 allows an account a burst of 100 DescribeInstances calls and then 20 per second. These limits are one master's share for
// queries that scale with the cluster, and leave headroom with three masters. Higher values speed up mass joins.
// https://docs.aws.amazon.com/ec2/latest/devguide/ec2-api-throttling.html
const (
	manyBurst = 20
	manyRate  = 5 // per second
)

// DescribeInstancesLimited is a rate-limited DescribeInstances, for queries that scale with the number of nodes.
func (c *Clients) DescribeInstancesLimited(ctx context.Context, in *ec2.DescribeInstancesInput, options ...func(*ec2.Options)) (*ec2.DescribeInstancesOutput, error) {
	if err := c.many.Wait(ctx); err != nil {
		return nil, err
	}
	return c.DescribeInstances(ctx, in, options...)
}

// maxConcurrentQueries limits concurrent single-instance queries.
const maxConcurrentQueries = 8

// Instances looks up instances by ID and omits those that EC2 does not know. During a zone outage, EC2 only serves queries by ID for
// instances in other zones. Instances in the affected zone are returned in unknown.
func Instances(ctx context.Context, describe DescribeInstances, ids []string) (found map[string]types.Instance, unknown []string, err error) {
	// Use a filter, because a single unknown ID in InstanceIds fails the whole call.
	found, err = instances(ctx, describe, &ec2.DescribeInstancesInput{Filters: []types.Filter{{Name: aws.String("instance-id"), Values: ids}}})
	if err == nil || !disrupted(err) {
		return found, nil, err
	}
	found = map[string]types.Instance{}
	var mu sync.Mutex
	group, groupCtx := errgroup.WithContext(ctx)
	group.SetLimit(maxConcurrentQueries)
	for _, id := range ids {
		group.Go(func() error {
			one, err := instances(groupCtx, describe, &ec2.DescribeInstancesInput{InstanceIds: []string{id}})
			mu.Lock()
			defer mu.Unlock()
			switch {
			case err == nil:
				maps.Copy(found, one)
			case disrupted(err):
				unknown = append(unknown, id)
			case strings.HasPrefix(callOf(err).code, "InvalidInstanceID."):
			default:
				return err
			}
			return nil
		})
	}
	if failed := group.Wait(); failed != nil {
		return nil, nil, failed
	}
	if len(unknown) == len(ids) {
		return nil, nil, err
	}
	return found, unknown, nil
}

// instances reads all pages of a response.
func instances(ctx context.Context, describe DescribeInstances, in *ec2.DescribeInstancesInput) (map[string]types.Instance, error) {
	found := map[string]types.Instance{}
	for {
		out, err := describe(ctx, in)
		if err != nil {
			return nil, fmt.Errorf("ec2:DescribeInstances: %w", err)
		}
		for _, r := range out.Reservations {
			for _, i := range r.Instances {
				if i.InstanceId == nil {
					return nil, errors.New("ec2:DescribeInstances: an instance has no ID")
				}
				if i.State == nil {
					i.State = new(types.InstanceState) // an empty state triggers no action
				}
				found[*i.InstanceId] = i
			}
		}
		if aws.ToString(out.NextToken) == "" {
			return found, nil
		}
		in.NextToken = out.NextToken
	}
}

// disrupted reports whether err is an EC2 server error other than throttling, which more queries would make worse.
func disrupted(err error) bool {
	answer, ok := errors.AsType[*smithyhttp.ResponseError](err)
	return ok && answer.HTTPStatusCode() >= http.StatusInternalServerError && !throttled(callOf(err).code)
}

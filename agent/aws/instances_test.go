package aws

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"
	"github.com/aws/smithy-go"
	smithyhttp "github.com/aws/smithy-go/transport/http"
)

func fails(status int, code string) error {
	return &smithyhttp.ResponseError{Response: &smithyhttp.Response{Response: &http.Response{StatusCode: status}}, Err: &smithy.GenericAPIError{Code: code}}
}

// While a zone is disrupted, EC2 only answers requests that name instances in other zones by ID.
func TestInstancesOfADisruptedZone(t *testing.T) {
	var whole error
	var asked atomic.Int32
	describe := func(_ context.Context, in *ec2.DescribeInstancesInput, _ ...func(*ec2.Options)) (*ec2.DescribeInstancesOutput, error) {
		asked.Add(1)
		if len(in.InstanceIds) == 0 {
			return nil, whole
		}
		switch id := in.InstanceIds[0]; id {
		case "i-there":
			i := types.Instance{InstanceId: &id, State: &types.InstanceState{Name: types.InstanceStateNameRunning}}
			return &ec2.DescribeInstancesOutput{Reservations: []types.Reservation{{Instances: []types.Instance{i}}}}, nil
		case "i-gone":
			return nil, fails(400, "InvalidInstanceID.NotFound")
		}
		return nil, fails(500, "InternalError")
	}
	whole = fails(500, "InternalError")
	found, unknown, err := Instances(t.Context(), describe, []string{"i-there", "i-gone", "i-cut"})
	if err != nil || len(found) != 1 || aws.ToString(found["i-there"].InstanceId) != "i-there" || !slices.Equal(unknown, []string{"i-cut"}) {
		t.Errorf("%v, %v, %v", found, unknown, err)
	}
	if _, _, err := Instances(t.Context(), describe, []string{"i-cut"}); !errors.Is(err, whole) {
		t.Errorf("nobody was found, and the error is %v", err)
	}
	for _, whole = range []error{fails(503, "RequestLimitExceeded"), fails(403, "UnauthorizedOperation"), context.DeadlineExceeded} {
		asked.Store(0)
		if _, _, err := Instances(t.Context(), describe, []string{"i-there"}); !errors.Is(err, whole) || asked.Load() != 1 {
			t.Errorf("%v after %d requests, want %v", err, asked.Load(), whole)
		}
	}
}

// Queries about all nodes are rate limited, to leave some of the account's API quota for others.
func TestDescribeInstancesLimited(t *testing.T) {
	t.Setenv("AWS_CA_BUNDLE", "")
	t.Setenv("AWS_ACCESS_KEY_ID", "AKIDEXAMPLE")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "secret")
	synctest.Test(t, func(t *testing.T) {
		clients, err := New(t.Context(), Options{Region: "cn-north-1", Transport: answers("<DescribeInstancesResponse/>")})
		if err != nil {
			t.Fatal(err)
		}
		began := time.Now()
		for range manyBurst + 10*manyRate {
			if _, err := clients.DescribeInstancesLimited(t.Context(), &ec2.DescribeInstancesInput{}); err != nil {
				t.Fatal(err)
			}
		}
		if took := time.Since(began).Round(time.Second); took != 10*time.Second {
			t.Errorf("took %s, want 10 s", took)
		}
	})
}

// answers is a transport that returns the same body for every request.
type answers string

// RoundTrip implements http.RoundTripper.
func (a answers) RoundTrip(r *http.Request) (*http.Response, error) {
	return answer(r, http.StatusOK, string(a)), nil
}

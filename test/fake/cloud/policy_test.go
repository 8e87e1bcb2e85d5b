package cloud_test

import (
	"slices"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"rekindle/test/fake/cloud"
)

const ownVolumes = `{"Version": "2012-10-17", "Statement": [
  {"Effect": "Allow", "Action": "ec2:CreateVolume", "Resource": "*", "Condition": {"StringEquals": {"aws:RequestTag/owner": "me"}}},
  {"Effect": "Allow", "Action": "ec2:CreateTags", "Resource": "*", "Condition": {"StringEquals": {"ec2:CreateAction": "CreateVolume"}}},
  {"Effect": "Allow", "Action": "ec2:Delete*", "Resource": "arn:aws-cn:ec2:*:*:volume/*",
   "Condition": {"StringEquals": {"aws:ResourceTag/owner": "me"}}}]}`

func TestPolicyHasConditions(t *testing.T) {
	r := newRegion(t, cloud.Options{})
	check(t, r.SetPolicy("driver", ownVolumes))
	i := r.launch(t, cloud.InstanceSpec{Role: "driver"})
	client := ec2.NewFromConfig(r.config(r.Credentials(i.ID)))
	tags := func(owner string) []types.Tag { return []types.Tag{{Key: aws.String("owner"), Value: &owner}} }
	create := func(owner string) (*ec2.CreateVolumeOutput, error) {
		return client.CreateVolume(t.Context(), &ec2.CreateVolumeInput{AvailabilityZone: &i.Zone, Size: aws.Int32(1),
			TagSpecifications: []types.TagSpecification{{ResourceType: types.ResourceTypeVolume, Tags: tags(owner)}}})
	}

	own := must[*ec2.CreateVolumeOutput](t)(create("me"))
	must[*ec2.DeleteVolumeOutput](t)(client.DeleteVolume(t.Context(), &ec2.DeleteVolumeInput{VolumeId: own.VolumeId}))
	equal(t, "denials", len(r.Denials()), 0)

	foreign := r.CreateVolume(cloud.Volume{SizeGiB: 1})
	_, errCreate := create("another")
	_, errTag := client.CreateTags(t.Context(), &ec2.CreateTagsInput{Resources: []string{foreign.ID}, Tags: tags("me")})
	_, errDelete := client.DeleteVolume(t.Context(), &ec2.DeleteVolumeInput{VolumeId: &foreign.ID})
	for _, err := range []error{errCreate, errTag, errDelete} {
		wantCode(t, err, "UnauthorizedOperation")
	}
	if want := "driver: ec2:DeleteVolume on " + r.ARN(foreign.ID); !slices.Contains(r.Denials(), want) {
		t.Errorf("got %q, want %q among them", r.Denials(), want)
	}
}

func TestPolicyThatCannotBeEvaluatedIsRefused(t *testing.T) {
	for _, statement := range []string{
		`{"Effect": "Deny", "Action": "*", "Resource": "*"}`,
		`{"Effect": "Allow", "NotAction": "ec2:*", "Resource": "*"}`,
		`{"Effect": "Allow", "Action": "*", "Resource": "*", "Condition": {"Bool": {"aws:SecureTransport": "true"}}}`,
	} {
		if err := newRegion(t, cloud.Options{}).SetPolicy("role", `{"Statement": [`+statement+`]}`); err == nil {
			t.Errorf("%s is accepted", statement)
		}
	}
}

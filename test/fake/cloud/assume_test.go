package cloud_test

import (
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/sts"
	"github.com/aws/aws-sdk-go-v2/service/sts/types"

	"rekindle/test/fake/cloud"
)

// Only principals named in a role's trust policy can assume it.
func TestAssumeRole(t *testing.T) {
	r := newRegion(t, cloud.Options{})
	master, minion := r.launch(t, cloud.InstanceSpec{Role: "masters"}), r.launch(t, cloud.InstanceSpec{Role: "minions"})
	r.Trust("reader", "masters")
	ask := &sts.AssumeRoleInput{RoleArn: aws.String("arn:aws-cn:iam::123456789012:role/apps/reader"), RoleSessionName: aws.String("shop.web"),
		Tags: []types.Tag{{Key: aws.String("kubernetes-namespace"), Value: aws.String("shop")}}}
	_, err := r.sts(r.Credentials(minion.ID)).AssumeRole(t.Context(), ask)
	wantCode(t, err, "AccessDenied")
	out, err := r.sts(r.Credentials(master.ID)).AssumeRole(t.Context(), ask)
	check(t, err)
	session, ok := r.Session(*out.Credentials.AccessKeyId)
	equal(t, "session", ok && session.Role == "reader" && session.Tags["kubernetes-namespace"] == "shop", true)
	who, err := r.sts(session.Credentials).GetCallerIdentity(t.Context(), nil)
	check(t, err)
	equal(t, "caller", *who.Arn, "arn:aws-cn:sts::123456789012:assumed-role/reader/shop.web")
}

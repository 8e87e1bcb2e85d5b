package doctor

import (
	"context"
	"strings"

	sdk "github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/kms"
	"github.com/aws/aws-sdk-go-v2/service/kms/types"

	"rekindle/agent/aws"
)

const (
	// scalingRole launches the instances of groups. It may use AWS's own key, and others only by their policy or a grant.
	scalingRole = "AWSServiceRoleForAutoScaling"

	diskKeyRemedy = "let the role " + scalingRole + " use the disks' key: " +
		"https://docs.aws.amazon.com/autoscaling/ec2/userguide/key-policy-requirements-EBS-encryption.html"
)

// checkDiskKey checks that groups can launch instances whose disks have the region's default key. It does not evaluate the key's policy,
// so it only warns of one that does not name the role.
func checkDiskKey(ctx context.Context, clients *aws.Clients) []Finding {
	standard, err := clients.EC2().GetEbsDefaultKmsKeyId(ctx, nil)
	if err != nil {
		return notChecked("ec2:GetEbsDefaultKmsKeyId", err)
	}
	managed := passed("the default key for EBS is AWS's own")
	if strings.HasSuffix(sdk.ToString(standard.KmsKeyId), "alias/aws/ebs") {
		return managed
	}

	found, err := clients.KMS().DescribeKey(ctx, &kms.DescribeKeyInput{KeyId: standard.KmsKeyId})
	switch {
	case err != nil && codeOf(err) != "NotFoundException":
		return notChecked("kms:DescribeKey", err)
	case err != nil || found.KeyMetadata == nil || !found.KeyMetadata.Enabled:
		return problem(Failed, "enable it, or run `aws ec2 reset-ebs-default-kms-key-id`",
			"the default key for EBS is disabled or deleted: %s", sdk.ToString(standard.KmsKeyId))
	case found.KeyMetadata.KeyManager == types.KeyManagerTypeAws:
		return managed
	}

	key := sdk.ToString(found.KeyMetadata.Arn)
	named, err := namesScalingRole(ctx, clients, key)
	switch {
	case err != nil:
		return problem(Warning, diskKeyRemedy, "the default key for EBS is %s, whose policy or grants cannot be read", key)
	case !named:
		return problem(Warning, diskKeyRemedy, "the default key for EBS is %s, and neither its policy nor a grant names Auto Scaling", key)
	}
	return passed("the default key for EBS admits Auto Scaling")
}

func namesScalingRole(ctx context.Context, clients *aws.Clients, key string) (bool, error) {
	policy, errPolicy := clients.KMS().GetKeyPolicy(ctx, &kms.GetKeyPolicyInput{KeyId: &key, PolicyName: new("default")})
	if errPolicy == nil && strings.Contains(sdk.ToString(policy.Policy), scalingRole) {
		return true, nil
	}

	request := &kms.ListGrantsInput{KeyId: &key} // a key of another account has a grant, and its policy cannot be read
	for more := true; more; more = request.Marker != nil {
		page, err := clients.KMS().ListGrants(ctx, request)
		if err != nil {
			return false, err
		}
		for _, grant := range page.Grants {
			if strings.Contains(sdk.ToString(grant.GranteePrincipal), scalingRole) {
				return true, nil
			}
		}
		request.Marker = page.NextMarker
	}
	return false, errPolicy
}

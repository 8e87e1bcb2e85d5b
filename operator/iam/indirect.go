package iam

import (
	"slices"

	"rekindle/agent/node"
)

// The agent does not call these actions itself. Others call them with the node's role.
var (
	// The kubelet's credential provider and containerd pull images from ECR (cloud-provider-aws/docs/prerequisites.md).
	registryActions = []string{"ecr:GetAuthorizationToken", "ecr:BatchCheckLayerAvailability", "ecr:BatchGetImage", "ecr:GetDownloadUrlForLayer"}
	// EC2 opens an encrypted volume in the name of whoever attaches it (EBS user guide, "Requirements for Amazon EBS encryption").
	volumeKeyActions = []string{"kms:CreateGrant", "kms:Decrypt", "kms:DescribeKey", "kms:GenerateDataKeyWithoutPlaintext"}
)

// Indirect reports whether the statement is for calls that the agent does not make itself.
func (s Statement) Indirect() bool {
	return slices.Equal(s.Action, registryActions) || slices.Equal(s.Action, volumeKeyActions)
}

func (n Node) allowRegistry(p *Policy) {
	if node.HasKubelet(n.Plan) {
		p.allow(all, registryActions...)
	}
}

// allowVolumeKeys allows any key, but only through EC2. The volumes' key may be the account's default, which the configuration does not name.
func (n Node) allowVolumeKeys(p *Policy) {
	p.allow([]string{n.arn("kms", "key/*")}, volumeKeyActions...).when("StringLike", "kms:ViaService", "ec2.*")
}

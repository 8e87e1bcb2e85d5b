package doctor

import (
	"context"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/kms"
	"github.com/aws/aws-sdk-go-v2/service/route53"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/ssm"
	"github.com/aws/aws-sdk-go-v2/service/sts"

	"rekindle/agent/aws"
	"rekindle/operator/iam"
)

// absent is the name of an object, an upload or a hook that does not exist. A service checks the permission first, and then says so.
const absent = "rekindle-doctor"

// prober makes requests that need one permission each, and change nothing.
type prober struct {
	clients         *aws.Clients
	region          string // the store's; "": the clients'
	instance, group string
	conditional     bool // the store honours conditions
}

type probe = func(context.Context) error

// failure drops a request's result.
func failure(_ any, err error) error { return err }

// probe returns nil if the permission cannot be tried without an effect.
func (p prober) probe(s iam.Statement, action, resource string) probe {
	if s.Indirect() || s.OnlyCreates() {
		return nil
	}
	switch service, operation, _ := strings.Cut(action, ":"); service {
	case "s3":
		return p.probeS3(operation, resource)
	case "ec2":
		return p.probeEC2(operation)
	case "autoscaling":
		return p.probeAutoScaling(operation)
	case "kms":
		if !slices.Contains(s.Action, "kms:Encrypt") { // only S3 uses the key, so the node may have no way to KMS
			return nil
		}
		return p.probeKMS(operation, resource)
	}
	return p.probeOthers(action, resource)
}

func (p prober) probeS3(operation, resource string) probe {
	_, name, _ := strings.Cut(resource, ":::")
	name, key, _ := strings.Cut(name, "/")
	key, client := strings.ReplaceAll(key, "*", absent), p.clients.S3(p.region)
	if operation == "PutObject" && !p.conditional {
		return nil
	}

	return map[string]probe{
		"ListBucket": func(ctx context.Context) error {
			return failure(client.ListObjectsV2(ctx, &s3.ListObjectsV2Input{Bucket: &name, Prefix: new(absent)}))
		},
		"ListBucketVersions": func(ctx context.Context) error {
			return failure(client.ListObjectVersions(ctx, &s3.ListObjectVersionsInput{Bucket: &name, Prefix: new(absent)}))
		},
		"GetObject": func(ctx context.Context) error {
			found, err := client.GetObject(ctx, &s3.GetObjectInput{Bucket: &name, Key: &key, Range: new("bytes=0-0")})
			if err != nil {
				return err
			}
			return found.Body.Close()
		},
		"PutObject": func(ctx context.Context) error { // no object has this ETag
			return failure(client.PutObject(ctx, &s3.PutObjectInput{Bucket: &name, Key: &key, IfMatch: new(`"` + absent + `"`)}))
		},
		"AbortMultipartUpload": func(ctx context.Context) error {
			return failure(client.AbortMultipartUpload(ctx, &s3.AbortMultipartUploadInput{Bucket: &name, Key: &key, UploadId: new(absent)}))
		},
		"DeleteObjectVersion": func(ctx context.Context) error { // DeleteObject would leave a delete marker
			return failure(client.DeleteObject(ctx, &s3.DeleteObjectInput{Bucket: &name, Key: &key, VersionId: new("null")}))
		},
	}[operation]
}

func (p prober) probeEC2(operation string) probe {
	client, dry := p.clients.EC2(), new(true)
	return map[string]probe{
		"DescribeInstances": func(ctx context.Context) error {
			return failure(client.DescribeInstances(ctx, &ec2.DescribeInstancesInput{DryRun: dry}))
		},
		"DescribeTags": func(ctx context.Context) error {
			return failure(client.DescribeTags(ctx, &ec2.DescribeTagsInput{DryRun: dry}))
		},
		"DescribeVolumes": func(ctx context.Context) error {
			return failure(client.DescribeVolumes(ctx, &ec2.DescribeVolumesInput{DryRun: dry}))
		},
		"DescribeAddresses": func(ctx context.Context) error {
			return failure(client.DescribeAddresses(ctx, &ec2.DescribeAddressesInput{DryRun: dry}))
		},
		"DescribeNetworkInterfaces": func(ctx context.Context) error {
			return failure(client.DescribeNetworkInterfaces(ctx, &ec2.DescribeNetworkInterfacesInput{DryRun: dry}))
		},
		"TerminateInstances": p.tryTerminate,
	}[operation]
}

// tryTerminate makes a dry run on the node's own instance, which has the tag that the permission asks for. An endpoint that is not AWS's
// might ignore DryRun, so a harmless request must show first that it does not.
func (p prober) tryTerminate(ctx context.Context) error {
	client, dry := p.clients.EC2(), new(true)
	err := failure(client.DescribeInstances(ctx, &ec2.DescribeInstancesInput{DryRun: dry}))
	if err == nil || codeOf(err) != "DryRunOperation" {
		return err
	}
	return failure(client.TerminateInstances(ctx, &ec2.TerminateInstancesInput{InstanceIds: []string{p.instance}, DryRun: dry}))
}

func (p prober) probeAutoScaling(operation string) probe {
	if p.group == "" && !strings.HasPrefix(operation, "Describe") {
		return nil
	}
	client := p.clients.AutoScaling()
	return map[string]probe{
		"CompleteLifecycleAction": func(ctx context.Context) error {
			return failure(client.CompleteLifecycleAction(ctx, &autoscaling.CompleteLifecycleActionInput{
				AutoScalingGroupName: &p.group, InstanceId: &p.instance, LifecycleHookName: new(absent), LifecycleActionResult: new("CONTINUE")}))
		},
		"RecordLifecycleActionHeartbeat": func(ctx context.Context) error {
			return failure(client.RecordLifecycleActionHeartbeat(ctx, &autoscaling.RecordLifecycleActionHeartbeatInput{
				AutoScalingGroupName: &p.group, InstanceId: &p.instance, LifecycleHookName: new(absent)}))
		},
		"DescribeAutoScalingInstances": func(ctx context.Context) error {
			return failure(client.DescribeAutoScalingInstances(ctx, &autoscaling.DescribeAutoScalingInstancesInput{InstanceIds: []string{p.instance}}))
		},
		"DescribeAutoScalingGroups": func(ctx context.Context) error {
			return failure(client.DescribeAutoScalingGroups(ctx, &autoscaling.DescribeAutoScalingGroupsInput{AutoScalingGroupNames: []string{absent}}))
		},
	}[operation]
}

// probeKMS tries a key that the policy names by its ID. Decrypt is tried on what Encrypt returns.
func (p prober) probeKMS(operation, resource string) probe {
	_, id, _ := strings.Cut(resource, ":key/")
	if id == "*" || id == "" {
		return nil
	}
	client := p.clients.KMS()
	encrypt := func(ctx context.Context) (*kms.EncryptOutput, error) {
		return client.Encrypt(ctx, &kms.EncryptInput{KeyId: &id, Plaintext: []byte(absent)})
	}

	return map[string]probe{
		"Encrypt": func(ctx context.Context) error { return failure(encrypt(ctx)) },
		"Decrypt": func(ctx context.Context) error {
			sealed, err := encrypt(ctx)
			if err != nil {
				return nil //nolint:nilerr // the attempt of Encrypt reports it
			}
			return failure(client.Decrypt(ctx, &kms.DecryptInput{KeyId: &id, CiphertextBlob: sealed.CiphertextBlob}))
		},
		"GenerateDataKey": func(ctx context.Context) error {
			return failure(client.GenerateDataKey(ctx, &kms.GenerateDataKeyInput{KeyId: &id, KeySpec: "AES_256"}))
		},
	}[operation]
}

func (p prober) probeOthers(action, resource string) probe {
	if action == "route53:ListHostedZonesByName" {
		return func(ctx context.Context) error {
			return failure(p.clients.Route53().ListHostedZonesByName(ctx, &route53.ListHostedZonesByNameInput{MaxItems: new(int32(1))}))
		}
	}
	if strings.HasSuffix(resource, "*") || action == "sts:AssumeRole" && strings.Contains(resource, "*") {
		return nil
	}

	_, zone, _ := strings.Cut(resource, "hostedzone/")
	_, parameter, _ := strings.Cut(resource, ":parameter")
	return map[string]probe{
		"ssm:GetParameter": func(ctx context.Context) error {
			return failure(p.clients.SSM().GetParameter(ctx, &ssm.GetParameterInput{Name: &parameter, WithDecryption: new(true)}))
		},
		"route53:GetHostedZone": func(ctx context.Context) error {
			return failure(p.clients.Route53().GetHostedZone(ctx, &route53.GetHostedZoneInput{Id: &zone}))
		},
		"route53:ListResourceRecordSets": func(ctx context.Context) error {
			return failure(p.clients.Route53().ListResourceRecordSets(ctx, &route53.ListResourceRecordSetsInput{HostedZoneId: &zone, MaxItems: new(int32(1))}))
		},
		"sts:AssumeRole": func(ctx context.Context) error {
			return failure(p.clients.STS().AssumeRole(ctx, &sts.AssumeRoleInput{RoleArn: &resource, RoleSessionName: new(absent), DurationSeconds: new(int32(900))}))
		},
	}[action]
}

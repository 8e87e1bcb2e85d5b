package iam

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"rekindle/agent/config"
	"rekindle/operator/directory/offline"
)

const cluster = `cluster: prod
store: s3://bucket/prod
mirrors: [s3://mirror/prod]
assets: {unverified: true}
kubernetes: {version: 1.37.2}
health: {mode: replace}
audit: {upload: true}
lifecycle: {launchHook: launch, terminationHook: end}
volumes:
  ebs:
  - {tag: "rekindle:volume=etcd-main", path: /var/lib/etcd/main}
  - {tag: "rekindle:volume=data", path: /var/lib/data}
  - {tag: scratch, path: /var/lib/scratch}
`

// tags are a request's condition keys.
type tags map[string]string

// holds evaluates one condition (https://docs.aws.amazon.com/IAM/latest/UserGuide/reference_policies_elements_condition_operators.html).
func (given tags) holds(t *testing.T, operator, key, want string) bool {
	value, exists := given[key]
	switch operator {
	case "StringEquals":
		return exists && value == want
	case "StringEqualsIfExists":
		return !exists || value == want
	case "StringNotEquals":
		return !exists || value != want
	case "StringLike":
		return exists && strings.HasPrefix(value, strings.TrimSuffix(want, "*"))
	case "Null":
		return exists == (want == "false")
	}
	t.Fatalf("unknown operator %s", operator)
	return false
}

func (p Policy) allows(t *testing.T, action, resource string, given tags) bool {
	return slices.ContainsFunc(p.Statement, func(s Statement) bool {
		for operator, keys := range s.Condition {
			for key, want := range keys {
				if !given.holds(t, operator, key, want) {
					return false
				}
			}
		}
		return slices.Contains(s.Action, action) && slices.ContainsFunc(s.Resource, func(pattern string) bool {
			return regexp.MustCompile("^" + strings.ReplaceAll(regexp.QuoteMeta(pattern), `\*`, ".*") + "$").MatchString(resource)
		})
	})
}

func TestRightsEndAtTheRole(t *testing.T) {
	const (
		group  = "arn:aws:autoscaling:us-east-1:123456789012:autoScalingGroup:0:autoScalingGroupName/g"
		volume = "arn:aws:ec2:us-east-1:123456789012:volume/vol-1"
		hook   = "autoscaling:CompleteLifecycleAction"
		store  = "arn:aws:s3:::bucket/prod/"
	)
	addon := tags{"s3:ExistingObjectTag/rekindle:readers": "masters"}
	policies := map[string]Policy{}
	for _, role := range []string{"master", "minion"} {
		n, err := PlanNode(offline.Files{Role: role, Facts: offline.Example(), Layers: []config.Layer{{Name: "cluster.yaml", Data: []byte(cluster)}}})
		if err != nil {
			t.Fatal(err)
		}
		n.Partition = "aws"
		policies[role] = n.Policy()
	}

	for _, test := range []struct {
		name, action, resource string
		given                  tags
		who                    string
	}{
		{"a hook of the minions", hook, group, tags{clusterTag: "prod", roleTag: "minion"}, "master minion"},
		{"a hook of the masters", hook, group, tags{clusterTag: "prod", roleTag: "master"}, "master"},
		{"a hook of a group without a role", hook, group, tags{clusterTag: "prod"}, "master minion"},
		{"a hook of another cluster", hook, group, tags{clusterTag: "test", roleTag: "minion"}, ""},
		{"a hook of no cluster", hook, group, nil, ""},
		{"the end of an instance", "ec2:TerminateInstances", "arn:aws:ec2:us-east-1:1:instance/i-1", tags{clusterTag: "prod"}, "master"},
		{"an end in another cluster", "ec2:TerminateInstances", "arn:aws:ec2:us-east-1:1:instance/i-1", tags{clusterTag: "test"}, ""},
		{"an end in no cluster", "ec2:TerminateInstances", "arn:aws:ec2:us-east-1:1:instance/i-1", nil, ""},
		{"an end by the group", "autoscaling:TerminateInstanceInAutoScalingGroup", group, tags{clusterTag: "prod"}, "master"},
		{"an end by another cluster's group", "autoscaling:TerminateInstanceInAutoScalingGroup", group, tags{clusterTag: "test"}, ""},
		{"the health of a minion", "autoscaling:SetInstanceHealth", group, tags{clusterTag: "prod", roleTag: "minion"}, "master"},
		{"the health in another cluster", "autoscaling:SetInstanceHealth", group, tags{clusterTag: "test"}, ""},
		{"etcd's volume", "ec2:AttachVolume", volume, tags{clusterTag: "prod", resourceTag + "rekindle:volume": "etcd-main"}, "master"},
		{"a volume of all nodes", "ec2:AttachVolume", volume, tags{clusterTag: "prod", resourceTag + "rekindle:volume": "data"}, "master minion"},
		{"a volume by the key of its tag", "ec2:AttachVolume", volume, tags{clusterTag: "prod", resourceTag + "scratch": ""}, "master minion"},
		{"a volume of kOps", "ec2:AttachVolume", volume, tags{resourceTag + "KubernetesCluster": "prod", resourceTag + "scratch": ""}, "master minion"},
		{"a volume that the cluster owns", "ec2:AttachVolume", volume, tags{resourceTag + "kubernetes.io/cluster/prod": "owned", resourceTag + "scratch": ""}, "master minion"},
		{"a pod's volume that the cluster owns", "ec2:AttachVolume", volume, tags{resourceTag + "kubernetes.io/cluster/prod": "owned"}, ""},
		{"a volume's key", "kms:CreateGrant", "arn:aws:kms:us-east-1:1:key/1", tags{"kms:ViaService": "ec2.us-east-1.amazonaws.com"}, "master minion"},
		{"a key without EC2", "kms:Decrypt", "arn:aws:kms:us-east-1:1:key/1", nil, ""},
		{"an image in ECR", "ecr:BatchGetImage", "arn:aws:ecr:us-east-1:1:repository/shop", nil, "master minion"},
		{"a push to ECR", "ecr:PutImage", "arn:aws:ecr:us-east-1:1:repository/shop", nil, ""},
		{"a pod's volume", "ec2:AttachVolume", volume, tags{clusterTag: "prod"}, ""},
		{"another cluster's volume", "ec2:AttachVolume", volume, tags{clusterTag: "test", resourceTag + "rekindle:volume": "data"}, ""},
		{"the instance for a volume", "ec2:AttachVolume", "arn:aws:ec2:us-east-1:1:instance/i-1", tags{clusterTag: "prod"}, "master minion"},
		{"a program", "s3:GetObject", store + "objects/ab", nil, "master minion"},
		{"an add-on", "s3:GetObject", store + "objects/ab", addon, "master"},
		{"an add-on in a mirror", "s3:GetObject", "arn:aws:s3:::mirror/prod/objects/ab", addon, "master"},
		{"an unverified add-on", "s3:GetObject", store + "addons/secret.yaml", nil, "master"},
		{"a CA's key", "s3:GetObject", store + "pki/private/kubernetes.json", nil, "master"},
		{"a backup", "s3:GetObject", store + "etcd/main/backups/1/x/snapshot.zst", nil, "master"},
		{"the seeds", "s3:PutObject", store + "discovery/seeds.json", nil, "master"},
		{"new audit records", "s3:PutObject", store + "audit/2027/x", tags{"s3:if-none-match": "*"}, "master"},
		{"writing over audit records", "s3:PutObject", store + "audit/2027/x", nil, ""},
		{"deleting audit records", "s3:DeleteObject", store + "audit/2027/x", nil, ""},
		{"reading audit records", "s3:GetObject", store + "audit/2027/x", nil, "master"},
		{"the manifest", "s3:PutObject", store + "manifest.json", nil, ""},
	} {
		for role, policy := range policies {
			if got, want := policy.allows(t, test.action, test.resource, test.given), strings.Contains(test.who, role); got != want {
				t.Errorf("%s: %s is allowed to a %s: %t, want %t", test.name, test.action, role, got, want)
			}
		}
	}
}

func TestSizeWarning(t *testing.T) {
	for roles, want := range map[int]string{10: "", 150: "a managed policy holds", 300: "IAM accepts 10240"} {
		var p Policy
		p.allow(slices.Repeat([]string{"arn:aws:iam::123456789012:role/shop-reader"}, roles), "sts:AssumeRole")
		if got := p.SizeWarning(); !strings.Contains(got, want) || (got == "") != (want == "") {
			t.Errorf("%d roles: got %q, want %q", roles, got, want)
		}
	}
}

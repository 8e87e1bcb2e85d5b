// Package iam says what a cluster's nodes may do in AWS, as the policies that IAM, S3 and KMS take: what their configuration needs, and
// nothing else.
//
// When the agent makes a new call to AWS, add it here: test/lab boots nodes that have no other rights, and test/rights compares what the nodes of
// other tests ask for with the policies for their configurations.
package iam

import (
	"slices"
	"strings"
)

// Policy is a document as AWS reads it.
type Policy struct {
	Version   string
	Statement []Statement
}

// Statement allows or denies actions.
type Statement struct {
	Effect    string
	Principal any `json:",omitempty"` // "*" or {"AWS": [...]}; not in the policy of a role
	Action    []string
	Resource  []string
	Condition map[string]map[string]string `json:",omitempty"`
}

func (p *Policy) allow(resources []string, actions ...string) *Statement {
	p.Statement = append(p.Statement, Statement{Effect: "Allow", Action: actions, Resource: resources})
	return &p.Statement[len(p.Statement)-1]
}

func (s *Statement) when(operator, key, value string) {
	s.Condition = map[string]map[string]string{operator: {key: value}}
}

// Bucket is where a store lies: an ARN, and what its keys begin with.
type Bucket struct{ ARN, Prefix string }

// BucketOf takes s3://bucket/a/b apart. Directories and web servers need no rights: they are no buckets.
func BucketOf(partition, place string) (Bucket, bool) {
	rest, ok := strings.CutPrefix(place, "s3://")
	name, prefix, _ := strings.Cut(strings.TrimRight(rest, "/"), "/")
	if prefix != "" {
		prefix += "/"
	}
	return Bucket{"arn:" + partition + ":s3:::" + name, prefix}, ok
}

func (b Bucket) objects(paths ...string) (all []string) {
	for _, path := range paths {
		all = append(all, b.ARN+"/"+b.Prefix+path)
	}
	return all
}

// ForBucket is the policy of the store's bucket: whatever else somebody may do, they reach it by TLS only, and delete neither the authorities
// nor the records that say which etcd cluster is the present one.
func ForBucket(b Bucket) Policy {
	return Policy{Version: "2012-10-17", Statement: []Statement{
		{Effect: "Deny", Principal: "*", Action: []string{"s3:DeleteObject", "s3:DeleteObjectVersion"}, Resource: b.objects("pki/*", "etcd/*/lineage.json")},
		{Effect: "Deny", Principal: "*", Action: []string{"s3:*"}, Resource: []string{b.ARN, b.ARN + "/*"},
			Condition: map[string]map[string]string{"Bool": {"aws:SecureTransport": "false"}}},
	}}
}

// ForKey is the policy of a KMS key that these roles use, and that their accounts administer.
func ForKey(roles []string) Policy {
	var accounts []string
	for _, role := range roles {
		if prefix, _, ok := strings.Cut(role, ":role/"); ok && !slices.Contains(accounts, prefix+":root") {
			accounts = append(accounts, prefix+":root")
		}
	}
	aws := func(principals []string) map[string][]string { return map[string][]string{"AWS": principals} }
	return Policy{Version: "2012-10-17", Statement: []Statement{
		{Effect: "Allow", Principal: aws(accounts), Action: []string{"kms:*"}, Resource: all},
		{Effect: "Allow", Principal: aws(roles), Action: []string{"kms:Encrypt", "kms:Decrypt", "kms:GenerateDataKey"}, Resource: all},
	}}
}

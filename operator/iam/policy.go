// Package iam generates least-privilege IAM, bucket and key policies from a cluster's configuration.
//
// When the agent makes a new call to AWS, add it here: test/lab boots nodes with only these permissions, and test/tools/rights checks the calls
// that nodes make in other tests against these policies.
package iam

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"rekindle/agent/store/storekey"
)

// Policy is an AWS policy document.
type Policy struct {
	Version   string
	Statement []Statement
}

// IAM's limits on a policy, in characters other than white space.
const (
	managedLimit = 6144
	inlineLimit  = 10240 // of all inline policies of a role together
)

// SizeWarning says where IAM will refuse a role's policy for its size, or returns "".
func (p Policy) SizeWarning() string {
	text, _ := json.Marshal(p) // it has only strings
	const remedy = "replace the ARNs of the pods' roles by a pattern, such as role/pods/*"
	switch size := len(text); {
	case size > inlineLimit:
		return fmt.Sprintf("the policy has %d characters, and IAM accepts %d for a role: %s", size, inlineLimit, remedy)
	case size > managedLimit:
		return fmt.Sprintf("the policy has %d characters, and a managed policy holds %d: use `aws iam put-role-policy`, or %s", size, managedLimit, remedy)
	}
	return ""
}

// Statement allows or denies actions.
type Statement struct {
	Effect    string
	Principal any `json:",omitempty"` // "*" or {"AWS": [...]}; absent in a role's policy
	Action    []string
	Resource  []string
	Condition map[string]map[string]string `json:",omitempty"`
}

func (p *Policy) allow(resources []string, actions ...string) *Statement {
	p.Statement = append(p.Statement, Statement{Effect: "Allow", Action: actions, Resource: resources})
	return &p.Statement[len(p.Statement)-1]
}

// when adds a condition. All of a statement's conditions must hold.
func (s *Statement) when(operator, key, value string) *Statement {
	if s.Condition == nil {
		s.Condition = map[string]map[string]string{}
	}
	if s.Condition[operator] == nil {
		s.Condition[operator] = map[string]string{}
	}
	s.Condition[operator][key] = value
	return s
}

// Bucket is a store's location: the bucket's ARN and the key prefix.
type Bucket struct{ ARN, Prefix string }

// BucketOf parses s3://bucket/a/b. It returns false for directories and web servers, which need no permissions.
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

// ForBucket returns the policy of the store's bucket. It requires TLS, and denies everyone the deletion of authorities and etcd lineages.
func ForBucket(b Bucket) Policy {
	return Policy{Version: "2012-10-17", Statement: []Statement{
		{Effect: "Deny", Principal: "*", Action: []string{"s3:DeleteObject", "s3:DeleteObjectVersion"}, Resource: b.objects(storekey.PKI+"*", storekey.Lineage("*"))},
		{Effect: "Deny", Principal: "*", Action: []string{"s3:*"}, Resource: []string{b.ARN, b.ARN + "/*"},
			Condition: map[string]map[string]string{"Bool": {"aws:SecureTransport": "false"}}},
	}}
}

// ForKey returns the policy of a KMS key that the roles use and their accounts administer.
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

// OnlyCreates reports whether the statement allows a write only if the request asks that there be no such object.
func (s Statement) OnlyCreates() bool { return s.Condition["Null"]["s3:if-none-match"] == "false" }

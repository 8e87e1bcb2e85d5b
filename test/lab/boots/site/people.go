package site

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	awss3 "github.com/aws/aws-sdk-go-v2/service/s3"

	"rekindle/operator/iam"
	"rekindle/test/fake/cloud"
	"rekindle/test/fake/s3"
	"rekindle/test/tools/rights"
)

// Employ returns the environment of a person who has only an IAM policy. Nodes get their usual permissions, and earlier people lose theirs.
func (s *Site) Employ(ctx context.Context, role, policy string) ([]string, error) {
	key, err := s.employ(ctx, role, policy)
	return []string{"AWS_ACCESS_KEY_ID=" + key.AccessKeyID, "AWS_SECRET_ACCESS_KEY=" + key.SecretAccessKey, "AWS_SESSION_TOKEN=" + key.SessionToken}, err
}

func (s *Site) employ(ctx context.Context, role, policy string) (key cloud.Credentials, err error) {
	var parsed iam.Policy
	if err := errors.Join(json.Unmarshal([]byte(policy), &parsed), s.Cloud.SetPolicy(role, policy)); err != nil {
		return key, err
	}

	var statements []s3.Statement
	for _, st := range parsed.Statement {
		allowed := s3.Statement{Principals: []string{fmt.Sprintf("arn:%s:iam::%s:role/%s", s.Cloud.Partition(), s.Cloud.AccountID(), role)}, Actions: st.Action}
		for _, resource := range st.Resource {
			if below, ok := strings.CutPrefix(resource, "arn:"+s.Cloud.Partition()+":s3:::"+s.Bucket); ok {
				allowed.Resources = append(allowed.Resources, strings.TrimPrefix(below, "/"))
			}
		}
		if len(allowed.Resources) > 0 {
			statements = append(statements, allowed)
		}
	}

	desk, err := s.Cloud.Launch(cloud.InstanceSpec{Role: role, Tags: map[string]string{rights.Desk: role}})
	if err != nil {
		return key, err
	}
	return s.Cloud.Credentials(desk.ID), s.options.Stores.allow(ctx, s.Cloud, s.Bucket, usualActions, statements...)
}

// Readable returns the keys of the store whose objects such a person can read.
func (s *Site) Readable(ctx context.Context, role, policy string) (keys []string, err error) {
	key, err := s.employ(ctx, role, policy)
	if err != nil {
		return nil, err
	}
	client := s.options.Stores.ClientFor(s3.Key{ID: key.AccessKeyID, Secret: key.SecretAccessKey}, key.SessionToken)
	listed, err := client.ListObjectsV2(ctx, &awss3.ListObjectsV2Input{Bucket: &s.Bucket})
	if err != nil {
		return nil, err
	}

	for _, object := range listed.Contents {
		if _, err := client.HeadObject(ctx, &awss3.HeadObjectInput{Bucket: &s.Bucket, Key: object.Key}); err == nil {
			keys = append(keys, strings.TrimPrefix(*object.Key, "store/"))
		}
	}
	return keys, nil
}

package s3

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/service/s3"
)

// Client returns a client for the root account.
func (s *Server) Client() *s3.Client {
	return s.ClientFor(s.options.Root, "")
}

// ClientFor returns a client that signs with key and an optional session token.
func (s *Server) ClientFor(key Key, token string) *s3.Client {
	return s3.New(s3.Options{
		BaseEndpoint: aws.String(s.URL()),
		Credentials:  credentials.NewStaticCredentialsProvider(key.ID, key.Secret, token),
		HTTPClient:   s.client,
		Region:       s.options.Region,
		UsePathStyle: true,
	})
}

// CreateBucket makes an empty bucket that only the root account may use.
func (s *Server) CreateBucket(ctx context.Context, bucket string) error {
	_, err := s.Client().CreateBucket(ctx, &s3.CreateBucketInput{Bucket: &bucket})
	if err != nil {
		return fmt.Errorf("s3: bucket %s: %w", bucket, err)
	}
	return nil
}

// Statement is a bucket policy statement. Resources are keys, or prefixes with a trailing *. The empty resource is the bucket itself, as
// s3:ListBucket requires.
type Statement struct {
	Principals []string // ARNs of roles or sessions
	Actions    []string // s3:GetObject, ...
	Resources  []string
	// OnlyCreates is the condition Null s3:if-none-match false. Each resource must be a prefix with a star.
	OnlyCreates bool
}

// SetPolicy replaces the policy of a bucket.
func (s *Server) SetPolicy(ctx context.Context, bucket string, statements ...Statement) error {
	type statement struct {
		Effect    string
		Principal map[string][]string
		Action    []string
		Resource  []string
	}
	policy := struct {
		Version   string
		Statement []statement
	}{Version: "2012-10-17"}
	for _, st := range statements {
		allow := statement{Effect: "Allow", Principal: map[string][]string{"AWS": st.Principals}, Action: st.Actions}
		for _, resource := range st.Resources {
			// versitygw uses the aws partition in resource ARNs, whatever the region.
			arn := "arn:aws:s3:::" + bucket
			if resource != "" {
				arn += "/" + resource
			}
			allow.Resource = append(allow.Resource, arn)
			if st.OnlyCreates { // versitygw knows no such condition
				s.recorder.onlyCreated.Store("/"+bucket+"/"+strings.TrimSuffix(resource, "*"), true)
			}
		}
		policy.Statement = append(policy.Statement, allow)
	}
	text, err := json.Marshal(policy)
	if err != nil {
		return fmt.Errorf("s3: bucket %s: policy: %w", bucket, err)
	}
	_, err = s.Client().PutBucketPolicy(ctx, &s3.PutBucketPolicyInput{Bucket: &bucket, Policy: aws.String(string(text))})
	if err != nil {
		return fmt.Errorf("s3: bucket %s: policy: %w", bucket, err)
	}
	return nil
}

package region

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/url"
	"os/exec"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/credentials"
	awss3 "github.com/aws/aws-sdk-go-v2/service/s3"

	agentstore "rekindle/agent/store"
	example "rekindle/examples/aws"
	"rekindle/test/fake/cloud"
	"rekindle/test/fake/s3"
)

// IAM roles of the instance profiles. NodeProfile is the default in Options. Masters can write to the store. Other nodes can read
// non-secret objects and report their boots.
const (
	MasterProfile = "rekindle-master"
	NodeProfile   = "rekindle-node"
)

// CreateStore creates the bucket for a store (s3://bucket/prefix) and grants both profiles the same permissions as examples/aws.
func (r *Region) CreateStore(ctx context.Context, store string) error {
	return CreateStore(ctx, r.Cloud, r.S3, store, r.options.NodeProfile)
}

// CreateStore is Region.CreateStore for any cloud and S3 server.
func CreateStore(ctx context.Context, c *cloud.Cloud, server *s3.Server, store, nodeProfile string) error {
	bucket, prefix, err := splitStore(store)
	if err != nil {
		return err
	}
	if err := server.CreateBucket(ctx, bucket); err != nil {
		return err
	}
	policies := map[string][]byte{}
	for role, policy := range map[string][]byte{MasterProfile: example.Masters, nodeProfile: example.Nodes} {
		policies[role] = []byte(strings.NewReplacer("PARTITION", c.Partition(), "BUCKET/PREFIX/", bucket+"/"+prefix, "BUCKET", bucket).Replace(string(policy)))
	}
	_, err = allow(ctx, c, server, bucket, policies)
	return err
}

// Limit restricts instance profiles to these IAM policies, both on the store's bucket and in the other APIs.
func (r *Region) Limit(ctx context.Context, store string, policies map[string][]byte) error {
	bucket, _, err := splitStore(store)
	if err != nil {
		return err
	}
	actions, err := allow(ctx, r.Cloud, r.S3, bucket, policies)
	for role := range policies {
		r.Cloud.Limit(role, actions[role]...)
	}
	return err
}

// allow derives a bucket's policy from the roles' IAM policies. It returns all allowed actions, by role.
func allow(ctx context.Context, c *cloud.Cloud, server *s3.Server, bucket string, policies map[string][]byte) (actions map[string][]string, err error) {
	actions = map[string][]string{}
	var all []s3.Statement
	for role, policy := range policies {
		var parsed struct {
			Statement []struct {
				Action, Resource oneOrMore
				Condition        struct{ Null map[string]string }
			}
		}
		if err := json.Unmarshal(policy, &parsed); err != nil {
			return nil, fmt.Errorf("policy of %s: %w", role, err)
		}
		for _, s := range parsed.Statement {
			actions[role] = append(actions[role], s.Action...)
			out := s3.Statement{Actions: s.Action, Principals: []string{fmt.Sprintf("arn:%s:iam::%s:role/%s", c.Partition(), c.AccountID(), role)}}
			out.OnlyCreates = s.Condition.Null["s3:if-none-match"] == "false"
			for _, resource := range s.Resource {
				if path, ok := strings.CutPrefix(resource, "arn:"+c.Partition()+":s3:::"+bucket); ok {
					out.Resources = append(out.Resources, strings.TrimPrefix(path, "/"))
				}
			}
			if len(out.Resources) > 0 {
				all = append(all, out)
			}
		}
	}
	return actions, server.SetPolicy(ctx, bucket, all...)
}

// oneOrMore is a JSON string or list of strings.
type oneOrMore []string

// UnmarshalJSON implements json.Unmarshaler.
func (o *oneOrMore) UnmarshalJSON(data []byte) error {
	var one string
	if json.Unmarshal(data, &one) == nil {
		*o = oneOrMore{one}
		return nil
	}
	return json.Unmarshal(data, (*[]string)(o))
}

// splitStore splits s3://bucket/a/b into the bucket and "a/b/".
func splitStore(store string) (bucket, prefix string, err error) {
	u, err := url.Parse(store)
	if err != nil || u.Scheme != "s3" || u.Host == "" {
		return "", "", fmt.Errorf("store %q: the lab serves s3://bucket/prefix", store)
	}
	if prefix = strings.Trim(u.Path, "/"); prefix != "" {
		prefix += "/"
	}
	return u.Host, prefix, nil
}

// Publish runs `rekindle publish` with administrator credentials and writes its output to out.
func (r *Region) Publish(ctx context.Context, dir, store string, out io.Writer, flags ...string) error {
	r.audit.Published(dir)
	return r.command(ctx, out, append([]string{"publish", dir, store}, flags...)...)
}

// Bake runs `rekindle bake` on an instance's root, as the build of its AMI does. Container images are left to the first boot.
func (r *Region) Bake(ctx context.Context, root, store, role string, out io.Writer) error {
	return r.command(ctx, out, "bake", "--root", root, "--from", store, "--role", role, "--import=false")
}

// Status runs `rekindle status` on a store.
func (r *Region) Status(ctx context.Context, store string, out io.Writer) error {
	return r.command(ctx, out, "status", store)
}

// Command runs rekindle as the region's administrator, and returns what it printed. An error has that too.
func (r *Region) Command(ctx context.Context, args ...string) (string, error) {
	var said strings.Builder
	if err := r.command(ctx, &said, args...); err != nil {
		return said.String(), fmt.Errorf("%w\n%s", err, &said)
	}
	return said.String(), nil
}

// command runs rekindle with administrator credentials for the region's S3.
func (r *Region) command(ctx context.Context, out io.Writer, args ...string) error {
	admin := r.Cloud.AdminCredentials()
	cmd := exec.CommandContext(ctx, r.options.Binary, append(args, "--region", r.options.Name, "--endpoint", r.S3.URL(), "--path-style")...)
	cmd.Env = []string{
		"AWS_ACCESS_KEY_ID=" + admin.AccessKeyID, "AWS_SECRET_ACCESS_KEY=" + admin.SecretAccessKey,
		"AWS_EC2_METADATA_DISABLED=true", "AWS_ENDPOINT_URL_EC2=" + r.API(),
		"AWS_ENDPOINT_URL_AUTO_SCALING=" + r.API(),
	}
	cmd.Stdout, cmd.Stderr = out, out
	if err := cmd.Run(); err != nil {
		return fmt.Errorf("rekindle %s: %w", strings.Join(args, " "), err)
	}
	return nil
}

// ReadStore reads an object of a store as its administrator.
func (r *Region) ReadStore(ctx context.Context, store, path string) ([]byte, error) {
	bucket, prefix, err := splitStore(store)
	if err != nil {
		return nil, err
	}
	key := prefix + path
	out, err := r.S3.Client().GetObject(ctx, &awss3.GetObjectInput{Bucket: &bucket, Key: &key})
	if err != nil {
		return nil, fmt.Errorf("%s/%s: %w", strings.TrimSuffix(store, "/"), path, err)
	}
	defer out.Body.Close()
	return io.ReadAll(out.Body)
}

// WriteStore writes an object of a store as its administrator.
func (r *Region) WriteStore(ctx context.Context, store, path string, data []byte) error {
	r.audit.Wrote(path, data)
	bucket, prefix, err := splitStore(store)
	if err != nil {
		return err
	}
	key := prefix + path
	if _, err := r.S3.Client().PutObject(ctx, &awss3.PutObjectInput{Bucket: &bucket, Key: &key, Body: bytes.NewReader(data)}); err != nil {
		return fmt.Errorf("%s/%s: %w", strings.TrimSuffix(store, "/"), path, err)
	}
	return nil
}

// Store opens a cluster's store with the agent's own store package.
func (r *Region) Store(place string) (*agentstore.S3, error) {
	bucket, prefix, err := splitStore(place)
	if err != nil {
		return nil, err
	}
	return agentstore.NewS3(r.S3.Client(), bucket, prefix), nil
}

// DenyStore sets whether S3 answers all of an instance's requests with 403. It applies to current and future credentials.
func (r *Region) DenyStore(instance string, denied bool) { r.keys.deny(instance, denied) }

// ReadStoreAs reads an object of a store with the credentials of an instance.
func (r *Region) ReadStoreAs(ctx context.Context, instance, store, path string) ([]byte, error) {
	bucket, prefix, err := splitStore(store)
	if err != nil {
		return nil, err
	}
	own := r.Cloud.Credentials(instance)
	client := awss3.New(awss3.Options{
		Region: r.options.Name, BaseEndpoint: aws.String(r.S3.URL()), UsePathStyle: true, RetryMaxAttempts: 1,
		Credentials: credentials.NewStaticCredentialsProvider(own.AccessKeyID, own.SecretAccessKey, own.SessionToken),
	})
	key := prefix + path
	out, err := client.GetObject(ctx, &awss3.GetObjectInput{Bucket: &bucket, Key: &key})
	if err != nil {
		return nil, fmt.Errorf("%s/%s: %w", strings.TrimSuffix(store, "/"), path, err)
	}
	defer out.Body.Close()
	return io.ReadAll(out.Body)
}

// EmptyStore deletes all objects under a store path, such as the records of an etcd cluster that a test no longer needs.
func (r *Region) EmptyStore(ctx context.Context, store, path string) error {
	bucket, prefix, err := splitStore(store)
	if err != nil {
		return err
	}
	prefix += path
	client := r.S3.Client()
	pages := awss3.NewListObjectsV2Paginator(client, &awss3.ListObjectsV2Input{Bucket: &bucket, Prefix: &prefix})
	for pages.HasMorePages() {
		page, err := pages.NextPage(ctx)
		if err != nil {
			return fmt.Errorf("%s/%s: %w", strings.TrimSuffix(store, "/"), path, err)
		}
		for _, o := range page.Contents {
			if _, err := client.DeleteObject(ctx, &awss3.DeleteObjectInput{Bucket: &bucket, Key: o.Key}); err != nil {
				return fmt.Errorf("%s/%s: %w", strings.TrimSuffix(store, "/"), path, err)
			}
		}
	}
	return nil
}

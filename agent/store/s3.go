package store

import (
	"bytes"
	"context"
	"fmt"
	"path"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"
)

// S3 keeps records and blobs in a bucket, by conditional writes: If-None-Match: * creates, If-Match: <etag> replaces
// (https://docs.aws.amazon.com/AmazonS3/latest/userguide/conditional-writes.html; China regions included).
type S3 struct {
	client *s3.Client
	bucket string
	prefix string // no trailing slash; may be empty
	keys   []encryption
	stall  time.Duration // a transfer is abandoned after this long without progress
}

// S3Option changes how records are kept in S3.
type S3Option func(*S3)

// encryption is the KMS key for the objects under a prefix.
type encryption struct{ under, keyID string }

// EncryptUnder makes S3 encrypt objects under prefix (relative, like keys) with a KMS key. keyID is an ID, ARN or alias; empty selects the
// account's default S3 key. Readers need kms:Decrypt on the key, and writers kms:GenerateDataKey.
func EncryptUnder(prefix, keyID string) S3Option {
	return func(s *S3) { s.keys = append(s.keys, encryption{strings.Trim(prefix, "/") + "/", keyID}) }
}

// WithStallTimeout sets how long a blob transfer may make no progress; default one minute. It should exceed the client's response timeout.
func WithStallTimeout(stall time.Duration) S3Option {
	return func(s *S3) { s.stall = stall }
}

// NewS3 returns the store at s3://bucket/prefix.
func NewS3(client *s3.Client, bucket, prefix string, options ...S3Option) *S3 {
	s := &S3{client: client, bucket: bucket, prefix: strings.Trim(prefix, "/"), stall: stallTimeout}
	for _, option := range options {
		option(s)
	}
	return s
}

func (s *S3) String() string { return "s3://" + path.Join(s.bucket, s.prefix) }

// root returns the prefix of every key, with its trailing slash.
func (s *S3) root() string {
	if s.prefix == "" {
		return ""
	}
	return s.prefix + "/"
}

func (s *S3) key(key string) *string { return aws.String(path.Join(s.prefix, key)) }

// Get implements Records. Without s3:ListBucket, S3 returns 403 for a missing key, so the record is unknown rather than absent.
func (s *S3) Get(ctx context.Context, key string) ([]byte, Version, error) {
	body, err := s.read(ctx, key, Range{})
	if err != nil {
		return nil, "", fmt.Errorf("%s/%s: %w", s, key, err)
	}
	defer body.Close()
	data, err := readRecord(body)
	if err != nil {
		return nil, "", fmt.Errorf("%s/%s: %w", s, key, err)
	}
	return data, body.version, nil
}

// Put implements Records. 412 and 409 are ErrConflict, as is 404 to If-Match: the record was deleted meanwhile.
func (s *S3) Put(ctx context.Context, key string, data []byte, was Version) (Version, error) {
	in := &s3.PutObjectInput{Body: bytes.NewReader(data), ContentType: aws.String("application/json")}
	if was == "" {
		in.IfNoneMatch = aws.String("*")
	} else {
		in.IfMatch = aws.String(string(was))
	}
	out, err := s.put(ctx, key, sha256Of(data), in)
	if err != nil {
		if conflict(err, was != "") {
			return "", fmt.Errorf("%s/%s: %w", s, key, ErrConflict)
		}
		return "", fmt.Errorf("%s/%s: %w", s, key, mapS3Error(err))
	}
	return Version(aws.ToString(out.ETag)), nil
}

// put writes an object in one request. S3 verifies the body against digest.
func (s *S3) put(ctx context.Context, key, digest string, in *s3.PutObjectInput) (*s3.PutObjectOutput, error) {
	in.Bucket, in.Key, in.ChecksumSHA256 = &s.bucket, s.key(key), checksum(digest)
	in.ServerSideEncryption, in.SSEKMSKeyId, in.BucketKeyEnabled = s.encryption(key)
	return s.client.PutObject(ctx, in, withPayloadHash(digest))
}

// encryption returns the encryption settings for key. The last matching prefix wins.
func (s *S3) encryption(key string) (mode types.ServerSideEncryption, keyID *string, bucketKey *bool) {
	for _, e := range s.keys {
		if !strings.HasPrefix(key, e.under) {
			continue
		}
		mode, keyID = types.ServerSideEncryptionAwsKms, nil
		bucketKey = aws.Bool(true) // S3 then calls KMS once for many objects
		if e.keyID != "" {
			keyID = aws.String(e.keyID)
		}
	}
	return mode, keyID, bucketKey
}

// Delete implements Records.
func (s *S3) Delete(ctx context.Context, key string) error {
	_, err := s.client.DeleteObject(ctx, &s3.DeleteObjectInput{Bucket: &s.bucket, Key: s.key(key)})
	if err != nil {
		return fmt.Errorf("%s/%s: %w", s, key, mapS3Error(err))
	}
	return nil
}

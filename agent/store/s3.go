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
	"rekindle/agent/store/storekey"
)

// S3 keeps records and blobs in a bucket, by conditional writes: If-None-Match: * creates, If-Match: <etag> replaces
// (https://docs.aws.amazon.com/AmazonS3/latest/userguide/conditional-writes.html; China regions included).
type S3 struct {
	client *s3.Client
	bucket string
	prefix string // no trailing slash; may be empty
	keys   []prefixKey
	seen   *seenRecords
	stall  time.Duration // a transfer is abandoned after this long without progress

	auditLockDays int
}

// S3Option changes how records are kept in S3.
type S3Option func(*S3)

// WithStallTimeout sets how long a blob transfer may make no progress; default one minute. It should exceed the client's response timeout.
func WithStallTimeout(stall time.Duration) S3Option {
	return func(s *S3) { s.stall = stall }
}

// LockAuditLog makes S3 Object Lock protect each new object of the audit log for some days, in compliance mode. 0 locks nothing. A default
// retention of the bucket would also lock the backups that masters prune.
func LockAuditLog(days int) S3Option {
	return func(s *S3) { s.auditLockDays = days }
}

// NewS3 returns the store at s3://bucket/prefix.
func NewS3(client *s3.Client, bucket, prefix string, options ...S3Option) *S3 {
	s := &S3{client: client, bucket: bucket, prefix: strings.Trim(prefix, "/"), stall: stallTimeout, seen: new(seenRecords)}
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
	s.seen.set(key, body.version, body.encryption)
	return data, body.version, nil
}

// Put implements Records. 412 and 409 are ErrConflict, as is 404 to If-Match: the record was deleted meanwhile.
// The record keeps its KMS key unless another is configured.
func (s *S3) Put(ctx context.Context, key string, data []byte, was Version) (version Version, err error) {
	replaced, err := s.encryptionAt(ctx, key, was)
	if err == nil {
		err = s.writeEncrypted(key, replaced, func(e encryption) (err error) {
			version, err = s.putRecord(ctx, key, data, was, e)
			return err
		})
	}

	switch {
	case err == nil:
		return version, nil
	case conflict(err, was != ""), was != "" && absent(err):
		return "", fmt.Errorf("%s/%s: %w", s, key, ErrConflict)
	}
	return "", fmt.Errorf("%s/%s: %w", s, key, mapS3Error(err))
}

func (s *S3) putRecord(ctx context.Context, key string, data []byte, was Version, e encryption) (Version, error) {
	in := &s3.PutObjectInput{Body: bytes.NewReader(data), ContentType: aws.String("application/json")}
	if was == "" {
		in.IfNoneMatch = aws.String("*")
	} else {
		in.IfMatch = aws.String(string(was))
	}
	out, err := s.put(ctx, key, sha256Of(data), e, in)
	if err != nil {
		return "", err
	}

	version := Version(aws.ToString(out.ETag))
	s.seen.set(key, version, encryptionOf(out.ServerSideEncryption, out.SSEKMSKeyId, out.BucketKeyEnabled))
	return version, nil
}

// put writes an object in one request. S3 verifies the body against digest.
func (s *S3) put(ctx context.Context, key, digest string, e encryption, in *s3.PutObjectInput) (*s3.PutObjectOutput, error) {
	in.Bucket, in.Key, in.ChecksumSHA256 = &s.bucket, s.key(key), checksum(digest)
	in.ServerSideEncryption, in.SSEKMSKeyId, in.BucketKeyEnabled = e.headers()
	if s.auditLockDays > 0 && strings.HasPrefix(key, storekey.Audit) {
		in.ObjectLockMode, in.ObjectLockRetainUntilDate = types.ObjectLockModeCompliance, new(time.Now().AddDate(0, 0, s.auditLockDays))
	}
	return s.client.PutObject(ctx, in, withPayloadHash(digest))
}

// Delete implements Records.
func (s *S3) Delete(ctx context.Context, key string) error {
	_, err := s.client.DeleteObject(ctx, &s3.DeleteObjectInput{Bucket: &s.bucket, Key: s.key(key)})
	if err != nil {
		return fmt.Errorf("%s/%s: %w", s, key, mapS3Error(err))
	}
	return nil
}

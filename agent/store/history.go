package store

import (
	"context"
	"fmt"
	"iter"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"
)

// History reads what a versioned bucket keeps of a record.
type History interface {
	// Earlier yields the contents that a record had before its present ones, newest first, and at most maxVersions of them. It ends
	// after an error. A store without versions yields nothing.
	Earlier(ctx context.Context, key string) iter.Seq2[[]byte, error]
}

// maxVersions is how far back a record's versions are read. Each costs a request.
const maxVersions = 100

// Earlier implements History. A directory keeps no versions.
func (d *Dir) Earlier(context.Context, string) iter.Seq2[[]byte, error] {
	return func(func([]byte, error) bool) {}
}

// Earlier implements History. It needs s3:ListBucketVersions and s3:GetObjectVersion.
func (s *S3) Earlier(ctx context.Context, key string) iter.Seq2[[]byte, error] {
	return func(yield func([]byte, error) bool) {
		versions, err := s.earlierVersions(ctx, key)
		if err != nil {
			yield(nil, err)
			return
		}
		for _, version := range versions {
			data, err := s.getVersion(ctx, key, version.VersionId)
			if !yield(data, err) || err != nil {
				return
			}
		}
	}
}

// earlierVersions lists an object's noncurrent versions. S3 orders them by key and then newest first, so one page has them.
func (s *S3) earlierVersions(ctx context.Context, key string) (all []types.ObjectVersion, err error) {
	page, err := s.client.ListObjectVersions(ctx, &s3.ListObjectVersionsInput{Bucket: &s.bucket, Prefix: s.key(key), MaxKeys: aws.Int32(maxVersions)})
	if unversioned(err) {
		return nil, nil
	}
	if err != nil {
		return nil, s.versionsError(key, mapS3Error(err))
	}

	for _, version := range page.Versions {
		if aws.ToString(version.Key) == *s.key(key) && !aws.ToBool(version.IsLatest) {
			all = append(all, version)
		}
	}
	return all, nil
}

func (s *S3) getVersion(ctx context.Context, key string, id *string) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, s.stall)
	defer cancel()
	out, err := s.client.GetObject(ctx, &s3.GetObjectInput{Bucket: &s.bucket, Key: s.key(key), VersionId: id})
	if err != nil {
		return nil, fmt.Errorf("%s/%s: s3:GetObjectVersion: %w", s, key, err)
	}
	defer out.Body.Close()
	return readRecord(out.Body)
}

// Protection is how S3 has encrypted one version of an object.
type Protection struct {
	Written time.Time
	KMSKey  string // its ARN; empty: whoever may read the object needs no key
}

// Protections describes an object and then its earlier versions, newest first. It reads no contents. With an error it returns what
// it has found so far. It needs s3:GetObject, and the permissions of Earlier.
func (s *S3) Protections(ctx context.Context, key string) (all []Protection, err error) {
	earlier, unlisted := s.earlierVersions(ctx, key)
	for _, version := range append([]types.ObjectVersion{{}}, earlier...) {
		head, err := s.client.HeadObject(ctx, &s3.HeadObjectInput{Bucket: &s.bucket, Key: s.key(key), VersionId: version.VersionId})
		if err != nil {
			return all, fmt.Errorf("%s/%s: %w", s, key, mapS3Error(err))
		}
		all = append(all, Protection{Written: aws.ToTime(head.LastModified), KMSKey: aws.ToString(head.SSEKMSKeyId)})
	}
	return all, unlisted
}

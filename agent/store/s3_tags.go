package store

import (
	"context"
	"errors"
	"fmt"
	"net/url"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"
)

// A restricted object has this tag. A policy keeps it from other nodes with the condition key s3:ExistingObjectTag/rekindle:readers
// (https://docs.aws.amazon.com/AmazonS3/latest/userguide/tagging-and-policies.html).
const (
	ReadersTag  = "rekindle:readers"
	OnlyMasters = "masters"
)

// ErrNoTags means that the store has no object tags, or that the caller lacks s3:PutObjectTagging.
var ErrNoTags = errors.New("objects cannot be tagged")

// restricted is the tag as the header of an upload has it.
func restricted() *string { return aws.String(url.Values{ReadersTag: {OnlyMasters}}.Encode()) }

// refusesTags reports whether a request may have failed because of its tags.
func refusesTags(err error) bool { return denied(err) || unversioned(err) } // both features are "not implemented"

// Restrict marks an existing object as one that only masters may read, or removes that mark. It replaces all of the object's tags.
func (s *S3) Restrict(ctx context.Context, key string, mastersOnly bool) error {
	tags := []types.Tag{}
	if mastersOnly {
		tags = append(tags, types.Tag{Key: aws.String(ReadersTag), Value: aws.String(OnlyMasters)})
	}
	err := retries.Do(ctx, func(ctx context.Context) error {
		_, err := s.client.PutObjectTagging(ctx, &s3.PutObjectTaggingInput{Bucket: &s.bucket, Key: s.key(key), Tagging: &types.Tagging{TagSet: tags}})
		return err
	})

	switch {
	case err == nil:
		return nil
	case refusesTags(err):
		return fmt.Errorf("%s/%s: %w: %w", s, key, ErrNoTags, err)
	}
	return fmt.Errorf("%s/%s: tags: %w", s, key, mapS3Error(err))
}

// Restrict does nothing. Whoever serves a directory decides who reads it.
func (d *Dir) Restrict(context.Context, string, bool) error { return nil }

package store

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
)

// Originals shows what has become of objects that are written only once.
type Originals interface {
	// Fates is like Outline with a slash, but also has the objects and groups that were deleted. It returns ErrUnversioned if the store
	// lists no versions.
	Fates(ctx context.Context, prefix string) (objects []Fate, groups []string, err error)
	// Original returns the content of an object's oldest version.
	Original(ctx context.Context, of Fate) ([]byte, error)
}

// ErrUnversioned means that nothing would remain of an object that is replaced or deleted.
var ErrUnversioned = errors.New("the store keeps no versions")

// Fate is what a versioned bucket knows of one key.
type Fate struct {
	Key      string
	Oldest   string // the ID of its oldest version; "" if only a delete marker is left
	Replaced bool   // a later version has another ETag
	Deleted  bool   // by a person, or by a lifecycle rule
}

// Unversioned reports whether the object was written while the bucket kept no versions.
func (f Fate) Unversioned() bool { return f.Oldest == "null" }

// Fates implements Originals.
func (d *Dir) Fates(context.Context, string) ([]Fate, []string, error) {
	return nil, nil, ErrUnversioned
}

// Original implements Originals.
func (d *Dir) Original(context.Context, Fate) ([]byte, error) { return nil, ErrUnversioned }

// Fates implements Originals. It needs s3:ListBucketVersions.
func (s *S3) Fates(ctx context.Context, prefix string) (objects []Fate, groups []string, err error) {
	root, fates, tags := s.root(), map[string]Fate{}, map[string]string{}
	in := &s3.ListObjectVersionsInput{Bucket: &s.bucket, Prefix: new(root + prefix), Delimiter: new("/")}
	for pages := s3.NewListObjectVersionsPaginator(s.client, in); pages.HasMorePages(); {
		page, err := pages.NextPage(ctx)
		if unversioned(err) {
			return nil, nil, ErrUnversioned
		}
		if err != nil {
			return nil, nil, fmt.Errorf("%s: list the versions of %q: %w", s, prefix, mapS3Error(err))
		}

		for _, v := range page.Versions { // newest first
			key, tag := aws.ToString(v.Key), aws.ToString(v.ETag)
			f := fates[key]
			f.Replaced = f.Replaced || f.Oldest != "" && tag != tags[key]
			f.Oldest = cmp.Or(aws.ToString(v.VersionId), "null")
			fates[key], tags[key] = f, tag
		}
		for _, marker := range page.DeleteMarkers {
			f := fates[aws.ToString(marker.Key)]
			f.Deleted = f.Deleted || aws.ToBool(marker.IsLatest)
			fates[aws.ToString(marker.Key)] = f
		}
		for _, group := range page.CommonPrefixes {
			groups = append(groups, strings.TrimPrefix(aws.ToString(group.Prefix), root))
		}
	}

	for _, key := range slices.Sorted(maps.Keys(fates)) {
		f := fates[key]
		f.Key = strings.TrimPrefix(key, root)
		objects = append(objects, f)
	}
	slices.Sort(groups)
	return objects, slices.Compact(groups), nil
}

// Original implements Originals. It needs s3:GetObjectVersion.
func (s *S3) Original(ctx context.Context, of Fate) ([]byte, error) {
	if of.Oldest == "" {
		return nil, ErrAbsent
	}
	data, err := s.getVersion(ctx, of.Key, &of.Oldest)
	return data, mapS3Error(err)
}

package store

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
)

// Outline implements Blobs. It needs s3:ListBucket.
func (s *S3) Outline(ctx context.Context, prefix string, delimiter byte) (blobs []Blob, groups []string, err error) {
	root := s.root()
	in := &s3.ListObjectsV2Input{Bucket: &s.bucket, Prefix: new(root + prefix), Delimiter: new(string(rune(delimiter)))}
	for pages := s3.NewListObjectsV2Paginator(s.client, in); pages.HasMorePages(); {
		page, err := pages.NextPage(ctx)
		if code := status(err); code == http.StatusBadRequest || code == http.StatusNotImplemented { // some stores know only "/"
			return outlineOf(ctx, s, prefix, delimiter)
		}
		if err != nil {
			return nil, nil, fmt.Errorf("%s: list %q: %w", s, prefix, mapS3Error(err))
		}

		for _, o := range page.Contents {
			blobs = append(blobs, s.listedBlob(o))
		}
		for _, group := range page.CommonPrefixes {
			groups = append(groups, strings.TrimPrefix(aws.ToString(group.Prefix), root))
		}
	}

	slices.SortFunc(blobs, byKey)
	slices.Sort(groups)
	return blobs, slices.Compact(groups), nil
}

// Outline implements Blobs.
func (d *Dir) Outline(ctx context.Context, prefix string, delimiter byte) ([]Blob, []string, error) {
	return outlineOf(ctx, d, prefix, delimiter)
}

// outlineOf makes an outline from a complete listing.
func outlineOf(ctx context.Context, from Blobs, prefix string, delimiter byte) (blobs []Blob, groups []string, err error) {
	all, err := from.Blobs(ctx, prefix)
	for _, blob := range all {
		if at := strings.IndexByte(blob.Key[len(prefix):], delimiter); at >= 0 {
			groups = append(groups, blob.Key[:len(prefix)+at+1])
		} else {
			blobs = append(blobs, blob)
		}
	}
	return blobs, slices.Compact(groups), err
}

package store

import (
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"math"
	"net/http"
	"strings"
	"sync"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"

	"rekindle/internal/stall"
)

// Read is like Open, but can require a version. It needs s3:GetObject and s3:ListBucket; without the latter, S3 returns 403 for a missing
// object. Its errors name neither the store nor the key, because callers that query several stores add those.
func (s *S3) Read(ctx context.Context, key string, r Range) (io.ReadCloser, error) {
	body, err := s.read(ctx, key, r)
	if err != nil {
		return nil, err // avoid returning a typed nil
	}
	return body, nil
}

// Open implements Blobs. It needs s3:GetObject.
func (s *S3) Open(ctx context.Context, key string, offset, length int64) (io.ReadCloser, error) {
	body, err := s.read(ctx, key, Range{Offset: offset, Length: length})
	if err != nil {
		return nil, fmt.Errorf("%s/%s: %w", s, key, err)
	}
	body.errPrefix = fmt.Sprintf("%s/%s: ", s, key)
	return body, nil
}

func (s *S3) read(ctx context.Context, key string, r Range) (*responseBody, error) {
	if err := errors.Join(checkKey(key), r.check()); err != nil {
		return nil, err
	}
	in := &s3.GetObjectInput{Bucket: &s.bucket, Key: s.key(key)}
	if r.Offset > 0 || r.Length > 0 {
		in.Range = aws.String(r.Header())
	}
	if r.Version != "" {
		in.IfMatch = aws.String(string(r.Version))
	}
	ctx, watch := stall.Start(ctx, s.stall, errStalled)
	body, err := s.getObject(ctx, in, r)
	watch.Pause()
	if err != nil {
		err = withCause(ctx, err)
		watch.Stop()
		return nil, err
	}
	body.watch = watch
	return body, nil
}

func (s *S3) getObject(ctx context.Context, in *s3.GetObjectInput, r Range) (*responseBody, error) {
	out, err := s.client.GetObject(ctx, in)
	if status(err) == http.StatusRequestedRangeNotSatisfiable {
		return nil, fmt.Errorf("%w: it ends before byte %d: %w", ErrShort, r.Offset, err)
	}
	if err != nil {
		return nil, mapS3Error(err)
	}
	size := aws.ToInt64(out.ContentLength)
	if in.Range != nil {
		size, err = r.CheckContentRange(aws.ToString(out.ContentRange))
	} else if out.ContentLength == nil {
		err = errors.New("the response has no Content-Length")
	}
	if err != nil {
		return nil, errors.Join(err, out.Body.Close())
	}
	return &responseBody{ReadCloser: out.Body, ctx: ctx, left: size, version: Version(aws.ToString(out.ETag)),
		encryption: encryptionOf(out.ServerSideEncryption, out.SSEKMSKeyId, out.BucketKeyEnabled)}, nil
}

func (r Range) check() error {
	if r.Offset < 0 || r.Length < 0 || r.Offset+r.Length < 0 {
		return fmt.Errorf("%d bytes from %d: invalid range", r.Length, r.Offset)
	}
	return nil
}

// Header returns the value of the HTTP Range header.
func (r Range) Header() string {
	if r.Length == 0 {
		return fmt.Sprintf("bytes=%d-", r.Offset)
	}
	return fmt.Sprintf("bytes=%d-%d", r.Offset, r.Offset+r.Length-1)
}

// CheckContentRange parses a Content-Range header ("bytes 0-9/10") and returns its length. It fails if the range is not the requested one.
func (r Range) CheckContentRange(contentRange string) (int64, error) {
	var first, last, total int64
	known := strings.Replace(contentRange, "/*", fmt.Sprint("/", math.MaxInt64), 1) // from a mirror that does not know the whole size
	if _, err := fmt.Sscanf(known, "bytes %d-%d/%d", &first, &last, &total); err != nil {
		return 0, fmt.Errorf("the store did not return the requested range: Content-Range is %q", contentRange)
	}
	size := last - first + 1
	switch {
	case first != r.Offset || size < 1 || last >= total || r.Length > 0 && size > r.Length:
		return 0, fmt.Errorf("the store returned a different range than requested: %q", contentRange)
	case r.Length > 0 && size < r.Length:
		return 0, fmt.Errorf("%w: requested %d bytes at offset %d, got %d", ErrShort, r.Length, r.Offset, size)
	case r.Length == 0 && last != total-1:
		return 0, fmt.Errorf("the store returned only part of the requested range: %q", contentRange)
	}
	return size, nil
}

// Stat returns an object's metadata. Permissions and errors are the same as for Read.
func (s *S3) Stat(ctx context.Context, key string) (Blob, error) {
	out, err := s.client.HeadObject(ctx, &s3.HeadObjectInput{Bucket: &s.bucket, Key: s.key(key)})
	if err != nil {
		return Blob{}, mapS3Error(err)
	}
	return headBlob(key, out), nil
}

// All lists the objects under prefix, by key. It needs s3:ListBucket. Its errors do not name the store.
func (s *S3) All(ctx context.Context, prefix string) iter.Seq2[Blob, error] {
	return s.all(ctx, prefix, 0)
}

// all lists with the given page size; 0 uses the store's default.
func (s *S3) all(ctx context.Context, prefix string, page int) iter.Seq2[Blob, error] {
	root := s.root()
	in := &s3.ListObjectsV2Input{Bucket: &s.bucket, Prefix: aws.String(root + prefix)}
	if page > 0 && page < 1000 {
		in.MaxKeys = aws.Int32(int32(page))
	}
	return func(yield func(Blob, error) bool) {
		for pages := s3.NewListObjectsV2Paginator(s.client, in); pages.HasMorePages(); {
			page, err := pages.NextPage(ctx)
			if err != nil {
				yield(Blob{}, fmt.Errorf("list %q: %w", prefix, mapS3Error(err)))
				return
			}
			for _, o := range page.Contents {
				if !yield(s.listedBlob(o), nil) {
					return
				}
			}
		}
	}
}

// List implements Records.
func (s *S3) List(ctx context.Context, prefix string, limit int) ([]string, error) {
	return collectKeys(s, s.all(ctx, prefix, limit), limit)
}

// Blobs implements Blobs. It needs s3:ListBucket.
func (s *S3) Blobs(ctx context.Context, prefix string) ([]Blob, error) {
	return collect(s, s.All(ctx, prefix))
}

// Trace implements Blobs. It needs s3:ListBucketVersions and s3:ListBucket.
//
// It checks both versions and objects, because a store without versioning may return "not implemented" or an empty list of versions.
func (s *S3) Trace(ctx context.Context, prefix string) (bool, error) {
	var listed []string
	var listErr error
	var both sync.WaitGroup
	both.Go(func() { listed, listErr = s.List(ctx, prefix, 1) })
	found, err := s.versionsExist(ctx, aws.String(s.root()+prefix))
	both.Wait()
	if found || err != nil && !unversioned(err) {
		return found, s.versionsError(prefix, err)
	}
	return len(listed) > 0, listErr
}

func (s *S3) versionsExist(ctx context.Context, prefix *string) (bool, error) {
	pages := s3.NewListObjectVersionsPaginator(s.client, &s3.ListObjectVersionsInput{
		Bucket: &s.bucket, Prefix: prefix, MaxKeys: aws.Int32(1),
	})
	for pages.HasMorePages() {
		page, err := pages.NextPage(ctx)
		if err != nil {
			return false, err
		}
		if len(page.Versions)+len(page.DeleteMarkers) > 0 {
			return true, nil
		}
	}
	return false, nil
}

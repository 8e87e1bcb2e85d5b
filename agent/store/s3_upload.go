package store

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"net/http"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	awsmiddleware "github.com/aws/aws-sdk-go-v2/aws/middleware"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"
	"github.com/aws/smithy-go/middleware"

	"rekindle/internal/sleep"
	"rekindle/internal/stall"
)

// nonceKey is the metadata key that lets an upload recognise its own object (x-amz-meta-rekindle-upload).
const nonceKey = "rekindle-upload"

// uploadOptions say how an object is written.
type uploadOptions struct {
	ifNoneMatch *string // "*": the object must not exist; nil: overwrite
	tagging     *string // the object's tags, as a URL query; may be nil
	encryption  encryption
}

// upload is the state of one object upload. send owns the fields; the part goroutines only read them.
type upload struct {
	*S3
	uploadOptions
	name  string
	nonce string
	watch *stall.Timer
	size  int64 // bytes read so far
}

// Upload implements Blobs. It needs s3:PutObject, s3:AbortMultipartUpload, and s3:GetObject to check a write whose response was lost.
//
// Objects with more than one part use a multipart upload, which is aborted on failure. If the process is killed or the response to
// CreateMultipartUpload is lost, the bucket's lifecycle rule (AbortIncompleteMultipartUpload) has to clean up.
func (s *S3) Upload(ctx context.Context, key string, r io.Reader) (Blob, error) {
	options := uploadOptions{ifNoneMatch: aws.String("*"), encryption: s.configured(key)}
	return s.send(ctx, key, options, func(ctx context.Context, watch *stall.Timer) source { return split(ctx, r, watch) })
}

func (s *S3) send(ctx context.Context, key string, options uploadOptions, open func(context.Context, *stall.Timer) source) (Blob, error) {
	if err := checkKey(key); err != nil {
		return Blob{}, fmt.Errorf("%s: %w", s, err)
	}
	ctx, watch := stall.Start(ctx, s.stall, errStalled)
	defer watch.Stop()
	u := &upload{S3: s, name: key, nonce: rand.Text(), uploadOptions: options, watch: watch}
	blob, err := u.run(ctx, open(ctx, watch))
	if denied(err) {
		err = fmt.Errorf("%w: %w", ErrDenied, err)
	}
	if err != nil {
		return Blob{}, fmt.Errorf("%s/%s: upload: %w", s, key, withCause(ctx, err))
	}
	return blob, nil
}

func (u *upload) run(ctx context.Context, parts source) (Blob, error) {
	first, err := parts.next(ctx)
	if err != nil {
		return Blob{}, err
	}
	if first.last {
		u.size = first.size
		return u.commit(ctx, func(ctx context.Context) (Blob, error) { return u.singlePart(ctx, first) })
	}
	return u.multipart(ctx, first, parts)
}

// singlePart writes a small object in one request.
func (u *upload) singlePart(ctx context.Context, p part) (Blob, error) {
	out, err := u.put(ctx, u.name, p.sha256(), u.encryption, &s3.PutObjectInput{
		Body: u.body(p), IfNoneMatch: u.ifNoneMatch, Metadata: u.metadata(), ContentType: aws.String(blobType), Tagging: u.tagging,
	})
	if err != nil {
		return Blob{}, err
	}
	return u.blobFromResponse(out.ETag, out.ResultMetadata), nil
}

// blobFromResponse builds a Blob from the response to a write. Modified is the response time, which is within seconds of the object's.
func (u *upload) blobFromResponse(etag *string, metadata middleware.Metadata) Blob {
	modified, ok := awsmiddleware.GetServerTime(metadata)
	if !ok {
		modified = time.Now()
	}
	return Blob{Key: u.name, Size: u.size, Modified: modified, Version: Version(aws.ToString(etag))}
}

const blobType = "application/octet-stream"

func (u *upload) metadata() map[string]string { return map[string]string{nonceKey: u.nonce} }

// watchedBody is a request body that resets the watchdog on every read.
type watchedBody struct {
	*io.SectionReader
	watch *stall.Timer
}

func (u *upload) body(p part) *watchedBody {
	return &watchedBody{io.NewSectionReader(p.from, p.at, p.size), u.watch}
}

// Read implements io.Reader.
func (s *watchedBody) Read(p []byte) (int, error) {
	s.watch.Reset()
	return s.SectionReader.Read(p)
}

// commit makes the write that creates the object, and determines whether it took effect. The response may be lost, and a rejection may
// be caused by an earlier attempt that succeeded (aws-sdk-java-v2#6580).
func (u *upload) commit(ctx context.Context, write func(context.Context) (Blob, error)) (Blob, error) {
	for attempt := 1; ; attempt++ {
		blob, err := write(ctx)
		if err == nil {
			return blob, nil
		}
		err = withCause(ctx, err)
		blob, readErr := u.readBack(ctx)
		if readErr == nil || errors.Is(readErr, ErrConflict) {
			return blob, readErr
		}
		if attempt == maxAttempts || ctx.Err() != nil || !mayStillSucceed(err) || status(readErr) == http.StatusForbidden {
			return Blob{}, commitError(err, readErr)
		}
		if sleep.About(ctx, sleep.Backoff(attempt-1, firstPause, maxPause)) != nil {
			return Blob{}, withCause(ctx, err)
		}
	}
}

// commitError returns the error for a write that failed or could not be confirmed. readErr is the error from readBack.
func commitError(err, readErr error) error {
	switch {
	case !conflict(err, false) && code(err) != "NoSuchUpload" && errors.Is(readErr, ErrAbsent):
		return err
	case errors.Is(readErr, ErrAbsent):
		return fmt.Errorf("%w: %w", ErrAgain, err)
	case conflict(err, false):
		return fmt.Errorf("%w: %w (and it cannot be read: %w)", ErrConflict, err, readErr)
	}
	return fmt.Errorf("%w; the outcome is unknown: %w", err, readErr)
}

// readBack checks that the object exists, and returns ErrConflict if another upload created it. It uses its own deadline, because the
// caller's may have passed.
func (u *upload) readBack(ctx context.Context) (Blob, error) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), cleanupTimeout)
	defer cancel()
	out, err := u.head(ctx, u.name, "")
	switch {
	case absent(err):
		return Blob{}, fmt.Errorf("read back: %w", ErrAbsent)
	case err != nil:
		return Blob{}, fmt.Errorf("read back: %w", err)
	case out.Metadata[nonceKey] != u.nonce:
		return Blob{}, ErrConflict
	case aws.ToInt64(out.ContentLength) != u.size:
		return Blob{}, fmt.Errorf("read back: the store has %d bytes of %d", aws.ToInt64(out.ContentLength), u.size)
	}
	return Blob{Key: u.name, Size: u.size, Modified: aws.ToTime(out.LastModified), Version: Version(aws.ToString(out.ETag))}, nil
}

// head fetches an object's metadata, with retries.
func (s *S3) head(ctx context.Context, key string, checksums types.ChecksumMode) (out *s3.HeadObjectOutput, err error) {
	err = retries.Do(ctx, func(ctx context.Context) (err error) {
		out, err = s.client.HeadObject(ctx, &s3.HeadObjectInput{Bucket: &s.bucket, Key: s.key(key), ChecksumMode: checksums})
		return err
	})
	return out, err
}

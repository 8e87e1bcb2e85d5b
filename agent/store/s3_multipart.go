package store

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/aws/retry"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"
	"github.com/aws/smithy-go"
	"golang.org/x/sync/errgroup"

	"rekindle/internal/sleep"
	"rekindle/internal/stall"
)

// Retries and timeouts for one request, on top of the client's own.
const (
	maxAttempts           = 6
	firstPause            = 200 * time.Millisecond // with jitter; doubled after each attempt
	maxPause              = 5 * time.Second
	cleanupTimeout        = 10 * time.Second // for checking or cleaning up after the caller's context has ended
	completeTimeoutFactor = 10               // timeout for CompleteMultipartUpload, as a multiple of the stall timeout
)

// multipart does a multipart upload. Only the last request creates the object.
func (u *upload) multipart(ctx context.Context, first part, rest source) (Blob, error) {
	algorithm := types.ChecksumAlgorithmSha256
	if first.digest == "" {
		algorithm = types.ChecksumAlgorithmCrc32
	}
	id, err := u.create(ctx, algorithm)
	if err != nil {
		return Blob{}, fmt.Errorf("create multipart upload: %w", err)
	}
	done, err := u.parts(ctx, id, first, rest)
	if err != nil {
		return Blob{}, errors.Join(withCause(ctx, err), u.abort(ctx, id))
	}
	u.watch.Pause()
	completeCtx, cancel := context.WithTimeout(ctx, completeTimeoutFactor*u.stall)
	defer cancel()
	blob, err := u.commit(completeCtx, func(ctx context.Context) (Blob, error) { return u.complete(ctx, id, done) })
	if err == nil {
		return blob, nil
	}
	failed := errors.Join(err, u.abort(ctx, id))
	if errors.Is(err, ErrConflict) {
		return Blob{}, failed
	}
	// After the abort the outcome is final: an in-flight request has either created the object or never will.
	if blob, err := u.readBack(ctx); err == nil {
		return blob, nil
	}
	return Blob{}, failed
}

// create starts the upload. It waits for the response a little past the end of ctx, because aborting requires the upload ID.
func (u *upload) create(ctx context.Context, algorithm types.ChecksumAlgorithm) (id string, err error) {
	ctx, cancel := stall.WithGracePeriod(ctx, cleanupTimeout)
	defer cancel()
	in := &s3.CreateMultipartUploadInput{
		Bucket: &u.bucket, Key: u.key(u.name), Metadata: u.metadata(), ContentType: aws.String(blobType),
		ChecksumAlgorithm: algorithm, Tagging: u.tagging,
	}
	in.ServerSideEncryption, in.SSEKMSKeyId, in.BucketKeyEnabled = u.encryption.headers()
	err = retries.Do(ctx, func(ctx context.Context) error {
		out, err := u.client.CreateMultipartUpload(ctx, in)
		if err == nil {
			id = aws.ToString(out.UploadId)
		}
		return err
	})
	return id, err
}

// parts uploads all parts, and returns only when none is in flight.
func (u *upload) parts(ctx context.Context, id string, next part, rest source) ([]types.CompletedPart, error) {
	var done []*types.CompletedPart
	senders, sendCtx := errgroup.WithContext(ctx)
	senders.SetLimit(maxParallelParts)
	var err error
	for !next.last || next.size > 0 { // the last part is empty if the size is a multiple of the part size
		completed, sent := new(types.CompletedPart), next
		done = append(done, completed)
		u.size += sent.size
		senders.Go(func() (err error) {
			*completed, err = u.part(sendCtx, id, sent)
			rest.done(sent)
			return err
		})
		if next.last {
			break
		}
		if next, err = rest.next(sendCtx); err != nil {
			break
		}
	}
	if failed := senders.Wait(); failed != nil {
		return nil, failed
	}
	all := make([]types.CompletedPart, 0, len(done))
	for _, completed := range done {
		all = append(all, *completed)
	}
	return all, err
}

func (u *upload) part(ctx context.Context, id string, p part) (types.CompletedPart, error) {
	in := &s3.UploadPartInput{Bucket: &u.bucket, Key: u.key(u.name), UploadId: &id, PartNumber: aws.Int32(int32(p.n + 1))}
	var options []func(*s3.Options)
	if p.digest == "" {
		in.ChecksumCRC32 = crc32Of(p.data)
	} else {
		in.ChecksumSHA256 = checksum(p.digest)
		options = append(options, withPayloadHash(p.digest))
	}
	done := types.CompletedPart{PartNumber: in.PartNumber}
	err := retries.Do(ctx, func(ctx context.Context) error {
		in.Body = u.body(p)
		out, err := u.client.UploadPart(ctx, in, options...)
		if err == nil {
			done.ETag, done.ChecksumSHA256, done.ChecksumCRC32 = out.ETag, out.ChecksumSHA256, out.ChecksumCRC32
		}
		return err
	})
	if err != nil {
		return done, fmt.Errorf("part %d: %w", p.n+1, err)
	}
	return done, nil
}

// complete assembles the parts, subject to the upload's If-None-Match condition.
func (u *upload) complete(ctx context.Context, id string, parts []types.CompletedPart) (Blob, error) {
	out, err := u.client.CompleteMultipartUpload(ctx, &s3.CompleteMultipartUploadInput{
		Bucket: &u.bucket, Key: u.key(u.name), UploadId: &id, IfNoneMatch: u.ifNoneMatch, MpuObjectSize: &u.size,
		MultipartUpload: &types.CompletedMultipartUpload{Parts: parts},
	})
	if err != nil {
		return Blob{}, fmt.Errorf("complete multipart upload: %w", err)
	}
	blob, err := u.readBack(ctx) // for the time and the version
	if status(err) == http.StatusForbidden {
		return u.blobFromResponse(out.ETag, out.ResultMetadata), nil
	}
	return blob, err
}

// abort frees the parts, even if ctx has ended. A part whose connection was dropped may arrive late, so abort sends the request
// several times (https://docs.aws.amazon.com/AmazonS3/latest/API/API_AbortMultipartUpload.html).
func (u *upload) abort(ctx context.Context, id string) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), cleanupTimeout)
	defer cancel()
	const times = 3
	for i := range times {
		if i > 0 && sleep.About(ctx, firstPause) != nil { // let in-flight parts arrive
			return nil
		}
		err := retries.Do(ctx, func(ctx context.Context) error {
			_, err := u.client.AbortMultipartUpload(ctx, &s3.AbortMultipartUploadInput{Bucket: &u.bucket, Key: u.key(u.name), UploadId: &id})
			return err
		})
		if err != nil && code(err) != "NoSuchUpload" { // keep going after NoSuchUpload: a late part could revive the upload
			return fmt.Errorf("its parts remain until a lifecycle rule removes them (is s3:AbortMultipartUpload allowed?): %w", err)
		}
	}
	return nil
}

// retries repeats a request after transient errors. The request must be safe to repeat.
var retries = sleep.Retry{First: firstPause, Last: maxPause, Attempts: maxAttempts, If: isTransient}

// standard classifies errors as the SDK's default retryer does.
var standard = retry.NewStandard()

// isTransient reports whether a retry may succeed: after errors that the SDK retries, corruption in transit, and truncated responses.
func isTransient(err error) bool {
	switch code(err) {
	case "BadDigest", "XAmzContentChecksumMismatch", "XAmzContentSHA256Mismatch", "IncompleteBody", "RequestTimeout":
		return true
	}
	_, garbled := errors.AsType[*smithy.DeserializationError](err)
	return garbled || standard.IsErrorRetryable(err)
}

// mayStillSucceed reports whether a write may still succeed, through a retry or a request that the store is still processing.
func mayStillSucceed(err error) bool {
	return isTransient(err) || conflict(err, false) || code(err) == "NoSuchUpload"
}

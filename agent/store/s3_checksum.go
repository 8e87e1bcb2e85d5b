package store

import (
	"context"
	"crypto/sha256"
	"encoding/base64"
	"encoding/binary"
	"encoding/hex"
	"hash/crc32"

	"github.com/aws/aws-sdk-go-v2/aws"
	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/smithy-go/middleware"
)

// sha256Of returns the digest in hex, the form that the request signer expects.
func sha256Of(data []byte) string {
	sum := sha256.Sum256(data)
	return hex.EncodeToString(sum[:])
}

// crc32Of returns the checksum for a part whose SHA-256 is unknown. SHA-256 takes seconds per GiB on CPUs without SHA instructions.
func crc32Of(data []byte) *string {
	sum := binary.BigEndian.AppendUint32(nil, crc32.ChecksumIEEE(data))
	return aws.String(base64.StdEncoding.EncodeToString(sum))
}

// sha256 returns the digest of a single-part object.
func (p part) sha256() string {
	if p.digest == "" {
		return sha256Of(p.data)
	}
	return p.digest
}

// checksum converts a hex digest to S3's format. This package sets the header itself: several S3-compatible stores reject the trailer
// that the SDK would send, and buckets with Object Lock reject writes without a checksum.
func checksum(digest string) *string {
	raw, _ := hex.DecodeString(digest) // computed above, or validated with the manifest
	return aws.String(base64.StdEncoding.EncodeToString(raw))
}

// withPayloadHash passes the body's known digest to the signer, so that the body is read only once.
func withPayloadHash(digest string) func(*s3.Options) {
	known := middleware.InitializeMiddlewareFunc("KnownPayloadDigest",
		func(ctx context.Context, in middleware.InitializeInput, next middleware.InitializeHandler) (middleware.InitializeOutput, middleware.Metadata, error) {
			return next.HandleInitialize(v4.SetPayloadHash(ctx, digest), in)
		})
	return s3.WithAPIOptions(func(stack *middleware.Stack) error { return stack.Initialize.Add(known, middleware.Before) })
}

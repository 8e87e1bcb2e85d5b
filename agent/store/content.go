package store

import (
	"context"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"rekindle/internal/stall"
)

// PartSize is the size of a Content's parts, in bytes. It cannot change, because published manifests hold a digest per part.
const PartSize = 8 * mib

// Content is a complete local file with known digests (SHA-256 in lower-case hex). It is uploaded directly, without a copy.
type Content struct {
	io.ReaderAt
	Size   int64
	Digest string
	Parts  []string // digests of each PartSize bytes
	// MastersOnly uploads it as if Restrict had been called, if the store and the caller's policy allow that.
	MastersOnly bool
}

// maxSinglePart is the largest Content, in bytes, that is sent in one request.
const maxSinglePart = 2 * PartSize

// contentParts are the parts of a Content that remain to be sent.
type contentParts []part

func (c Content) split() *contentParts {
	if c.Size <= maxSinglePart {
		return &contentParts{{from: c, size: c.Size, digest: c.Digest, last: true}}
	}
	all := make(contentParts, len(c.Parts))
	for n, digest := range c.Parts {
		at := int64(n) * PartSize
		all[n] = part{n: n, from: c, at: at, size: min(PartSize, c.Size-at), digest: digest, last: n == len(c.Parts)-1}
	}
	return &all
}

func (p *contentParts) next(ctx context.Context) (part, error) {
	next := (*p)[0]
	*p = (*p)[1:]
	return next, ctx.Err()
}

func (p *contentParts) done(part) {}

// ensureAttempts limits the uploads of a Content when S3 rejects them because of a concurrent write that leaves no object.
const ensureAttempts = 3

// Ensure stores c at key and reports whether it had to upload it. It needs s3:GetObject, s3:ListBucket and s3:PutObject.
//
// An existing object with a different size or checksum was not written by Ensure, and is replaced. So is an archived one.
// Otherwise the upload is conditional on the object not existing, so that a second publisher, or a retry after a lost response, does not
// write it again.
func (s *S3) Ensure(ctx context.Context, key string, c Content) (sent bool, err error) {
	for attempt := 1; ; attempt++ {
		head, err := s.head(ctx, key, types.ChecksumModeEnabled)
		condition := aws.String("*")
		switch {
		case err == nil && headBlob(key, head).Archived:
			condition = nil
		case err == nil && aws.ToInt64(head.ContentLength) == c.Size && c.matches(aws.ToString(head.ChecksumSHA256)):
			return sent, nil
		case err == nil:
			condition = nil
		case !absent(err):
			return sent, fmt.Errorf("%s/%s: %w", s, key, mapS3Error(err))
		case attempt > 1: // some compatible stores take a delete marker for an object
			condition = nil
		}

		var replaced encryption
		if err == nil {
			replaced = encryptionOf(head.ServerSideEncryption, head.SSEKMSKeyId, head.BucketKeyEnabled)
		}
		err = s.writeEncrypted(key, replaced, func(e encryption) error {
			return s.sendContent(ctx, key, uploadOptions{ifNoneMatch: condition, encryption: e}, c)
		})
		sent = true
		if attempt == ensureAttempts || !errors.Is(err, ErrConflict) && !errors.Is(err, ErrAgain) {
			return sent, err
		}
	}
}

// sendContent uploads c once, or a second time without its tag.
func (s *S3) sendContent(ctx context.Context, key string, options uploadOptions, c Content) error {
	open := func(context.Context, *stall.Timer) source { return c.split() }
	if c.MastersOnly {
		tagged := options
		tagged.tagging = restricted()
		if _, err := s.send(ctx, key, tagged, open); !refusesTags(err) {
			return err
		}
	}
	_, err := s.send(ctx, key, options, open)
	return err
}

// matches reports whether the content matches S3's checksum of an object. For a multipart object, that is the checksum of the part
// checksums plus the part count. An object copied by another tool may have no checksum or another part size; then only its size counts.
func (c Content) matches(stored string) bool {
	switch {
	case stored == "":
		return true
	case !strings.Contains(stored, "-"):
		return stored == *checksum(c.Digest)
	case !strings.HasSuffix(stored, fmt.Sprintf("-%d", len(c.Parts))):
		return true
	}
	h := sha256.New()
	for _, digest := range c.Parts {
		raw, _ := hex.DecodeString(digest)
		h.Write(raw)
	}
	return stored == fmt.Sprintf("%s-%d", base64.StdEncoding.EncodeToString(h.Sum(nil)), len(c.Parts))
}

// Ensure stores c at key and reports whether it had to write it. Files are synced before they are renamed, so checking the size is enough.
func (d *Dir) Ensure(ctx context.Context, key string, c Content) (sent bool, err error) {
	existing, err := d.Stat(ctx, key)
	if err == nil && existing.Size == c.Size {
		return false, nil
	}
	path, err := d.path(key)
	if err != nil {
		return false, err
	}
	h := sha256.New()
	rename := func(from, to string) error {
		if hex.EncodeToString(h.Sum(nil)) != c.Digest {
			return fmt.Errorf("%w while it was published", ErrConflict)
		}
		return os.Rename(from, to)
	}
	if _, err := d.upload(ctx, key, path, io.TeeReader(io.NewSectionReader(c, 0, c.Size), h), rename); err != nil {
		return true, fmt.Errorf("%s/%s: %w", d, key, err)
	}
	return true, nil
}

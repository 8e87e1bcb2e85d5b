package assets

import (
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"net/http"
	"net/url"
	"path"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"

	"rekindle/agent/store"
)

// Source is a location that serves a store. Its keys are the store's paths (manifest.json, objects/<sha256> ...). *store.S3, *store.Dir
// and *HTTP implement it.
//
// A source is safe for concurrent use. It leaves retries and verification to the caller. Its errors wrap those of package store where
// they apply; any other error is treated as temporary. Errors do not name the source.
type Source interface {
	// String returns the source as written in the configuration: "s3://bucket/prefix", "https://host/path", "dir:///path".
	String() string
	// Read opens a range of an object. The caller closes the body. A truncated body returns an error.
	Read(ctx context.Context, key string, r store.Range) (io.ReadCloser, error)
	// Stat returns the size and version of the object at key.
	Stat(ctx context.Context, key string) (store.Blob, error)
	// All yields the objects below prefix ("" or "roles/"). A source that cannot list yields ErrNoListing.
	All(ctx context.Context, prefix string) iter.Seq2[store.Blob, error]
}

// Target is a source that can be published to. Unlike a source it may retry by itself.
type Target interface {
	Source
	store.Records // the few keys that change
	// Ensure atomically stores content at key and reports whether an upload was needed. It fails if content does not match its digests.
	Ensure(ctx context.Context, key string, content store.Content) (sent bool, err error)
	// Restrict marks an object as one that only masters may read, or removes the mark. It fails with store.ErrNoTags if it may not.
	Restrict(ctx context.Context, key string, mastersOnly bool) error
}

// ErrNoListing is the error that All yields for a web server.
var ErrNoListing = errors.New("this kind of source has no listing")

// isNotFound reports whether err means that the object, or the source itself, does not exist.
func isNotFound(err error) bool {
	return errors.Is(err, store.ErrAbsent) || errors.Is(err, store.ErrNoStore)
}

// ParseSource returns the source that ref names. newS3 creates the client for a bucket and may have to look up its region; client is used
// for https sources.
//
// http:// is accepted only for loopback addresses (a proxy or mirror on the node itself). Mirrors are not trusted, but without TLS anyone
// on the network path could impersonate one, and without a signing key nothing else authenticates the manifest.
func ParseSource(ref string, newS3 func(bucket string) *s3.Client, client *http.Client) (Source, error) {
	if newS3 == nil {
		return parse(ref, nil, client)
	}
	return parse(ref, func(bucket string) *s3.Client {
		options := newS3(bucket).Options()
		options.ExpressCredentials = nil // s3.New would write to this provider, which the other client is using
		return s3.New(options, oneAttempt)
	}, client)
}

// oneAttempt disables the SDK's retries and response checksums. This package does both per chunk, where it can try another source, and
// nested retries would multiply.
func oneAttempt(o *s3.Options) {
	o.Retryer = aws.NopRetryer{}
	o.ResponseChecksumValidation = aws.ResponseChecksumValidationWhenRequired
}

// ParseTarget returns the target that ref names: s3://bucket/prefix or dir:///path.
func ParseTarget(ref string, newS3 func(bucket string) *s3.Client) (Target, error) {
	src, err := parse(ref, newS3, http.DefaultClient)
	if err != nil {
		return nil, err
	}
	target, ok := src.(Target)
	if !ok {
		return nil, fmt.Errorf("target %q is read-only; publish to s3:// or dir:///", ref)
	}
	return target, nil
}

func parse(ref string, newS3 func(bucket string) *s3.Client, client *http.Client) (Source, error) {
	u, err := url.Parse(ref)
	if err != nil {
		return nil, fmt.Errorf("source %q: %w", ref, err)
	}
	if u.RawQuery != "" || u.Fragment != "" || u.User != nil {
		return nil, fmt.Errorf("source %q: a query, fragment or password is not allowed; use only scheme, host and path", ref)
	}
	switch u.Scheme {
	case "s3":
		if newS3 == nil { // the caller has looked for s3:// in lower case
			return nil, fmt.Errorf("source %q: write the scheme in lower case, s3://", ref)
		}
		prefix := strings.Trim(u.Path, "/")
		if u.Host == "" || (prefix != "" && prefix != path.Clean(prefix)) {
			return nil, fmt.Errorf("source %q: want s3://bucket or s3://bucket/prefix", ref)
		}
		return store.NewS3(newS3(u.Host), u.Host, prefix), nil
	case "http":
		if !IsLoopback(u.Hostname()) {
			return nil, fmt.Errorf("source %q: http is for loopback addresses only; use https", ref)
		}
		fallthrough
	case "https":
		if u.Host == "" {
			return nil, fmt.Errorf("source %q: want https://host/path", ref)
		}
		return NewHTTP(client, ref), nil
	case "dir":
		if u.Host != "" || !strings.HasPrefix(u.Path, "/") {
			return nil, fmt.Errorf("source %q: want an absolute path, as in dir:///srv/store", ref)
		}
		return store.NewPublicDir(u.Path), nil
	}
	return nil, fmt.Errorf("source %q: unknown scheme; want s3://, https:// or dir:///", ref)
}

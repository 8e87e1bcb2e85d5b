package store

import (
	"context"
	"errors"
	"fmt"
	"io"
)

// Errors that callers branch on. After any other error, the object's state is unknown.
var (
	// ErrAbsent means that the store confirmed that the object does not exist.
	ErrAbsent = errors.New("not found")
	// ErrNoStore means that the bucket or directory itself is missing, perhaps because it is not mounted. Its contents are unknown.
	ErrNoStore = errors.New("the store does not exist")
	// ErrDenied means that a permission is missing. Retrying does not help.
	ErrDenied = errors.New("access denied")
	// ErrConflict means that another write came first; read the record again. After a lost response that write may have been the
	// caller's own, so compare the content (aws-sdk-java-v2#6580).
	ErrConflict = errors.New("changed by another writer")
	// ErrAgain means that an upload was rejected and no object exists. S3 returns 409 if completion races with another write to the key,
	// and the whole upload must be repeated (https://docs.aws.amazon.com/AmazonS3/latest/API/API_CompleteMultipartUpload.html).
	ErrAgain = errors.New("rejected although the object does not exist; upload it again")
	// ErrLocked means that S3 Object Lock or a policy prevents removing the object for now.
	ErrLocked = errors.New("the object is locked")
	// ErrShort means that an object ends before the range that was asked for.
	ErrShort = fmt.Errorf("the object is too short: %w", io.ErrUnexpectedEOF)
	// ErrArchived means that the object exists, and cannot be read until it is restored or written again.
	ErrArchived = errors.New("a lifecycle rule has archived the object")
)

// Version identifies the content that a Get or Put saw. The zero Version stands for a record that does not exist.
type Version string

// Records are the mutable objects under one prefix. Keys are relative, slash-separated: "etcd/main/lineage.json".
// Methods may be called concurrently.
type Records interface {
	// Get returns the record, or ErrAbsent.
	Get(ctx context.Context, key string) ([]byte, Version, error)
	// Put writes data if the record is still at version was (the zero Version: if it does not exist), else ErrConflict.
	Put(ctx context.Context, key string, data []byte, was Version) (Version, error)
	// List returns up to limit keys under prefix (0: all). An empty list means that the store confirmed there are none.
	List(ctx context.Context, prefix string, limit int) ([]string, error)
	// Delete removes a record. A missing record is not an error.
	Delete(ctx context.Context, key string) error
}

// MaxRecord is the most that Get reads, in bytes. It is sized for the largest asset manifest; most records are a few KB.
const MaxRecord = 64 << 20

package storetest

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"io"
	"sync"
	"testing"

	"rekindle/agent/store"
)

// Contents is a store that can be published to.
type Contents interface {
	store.Blobs
	Ensure(ctx context.Context, key string, c store.Content) (sent bool, err error)
}

// Content returns Noise with its digests.
func Content(seed, size int64) store.Content {
	data, _ := io.ReadAll(Noise(seed, size)) // which never fails
	c := store.Content{ReaderAt: bytes.NewReader(data), Size: size, Digest: digest(data)}
	for len(data) > 0 {
		n := min(len(data), store.PartSize)
		c.Parts = append(c.Parts, digest(data[:n]))
		data = data[n:]
	}
	return c
}

func digest(data []byte) string {
	sum := sha256.Sum256(data)
	return hex.EncodeToString(sum[:])
}

// RunContents tests the contract of Ensure. open must return an empty store.
func RunContents(t *testing.T, open func(t *testing.T) Contents) {
	contents := open(t)
	for _, size := range []int64{0, 1000, 2 * store.PartSize, 2*store.PartSize + 1} {
		key, content := fmt.Sprint("objects/", size), Content(1, size)
		ensure := func(want bool) {
			t.Helper()
			if sent, err := contents.Ensure(t.Context(), key, content); err != nil || sent != want {
				t.Errorf("%d bytes: sent %t, want %t, error %v", size, sent, want, err)
			}
			if digest(read(t, contents, key, 0, 0)) != content.Digest {
				t.Errorf("%d bytes: the store has something else", size)
			}
		}
		ensure(true)
		ensure(false)
		if err := contents.Remove(t.Context(), key); err != nil {
			t.Fatal(err)
		}
		upload(t, contents, key, Noise(2, size+1)) // the wrong content for this key
		ensure(true)
	}
	var publishers sync.WaitGroup
	for range 3 {
		publishers.Go(func() {
			if _, err := contents.Ensure(t.Context(), "objects/race", Content(3, 1000)); err != nil {
				t.Error(err)
			}
		})
	}
	publishers.Wait()
}

// RunChangedContent tests that content which changes during the upload causes an error and never becomes visible. contents must be empty.
func RunChangedContent(t *testing.T, contents Contents) {
	for _, size := range []int64{1000, 3 * store.PartSize} {
		content := Content(1, size)
		content.ReaderAt = Content(2, size).ReaderAt
		if _, err := contents.Ensure(t.Context(), "b", content); err == nil {
			t.Errorf("accepted %d bytes that changed", size)
		}
		nothing(t, contents)
	}
}

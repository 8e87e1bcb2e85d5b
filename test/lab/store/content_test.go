package store

import (
	"net/http"
	"testing"

	"rekindle/agent/store"
	"rekindle/agent/store/storetest"
)

func TestContentThatChanges(t *testing.T) {
	newPlace(t, plain).onFakeClock(t, func(t *testing.T, i *interceptor) {
		storetest.RunChangedContent(t, i.open())
		if n := i.uploads(); n > 0 {
			t.Errorf("left %d uploads", n)
		}
	})
}

// When an upload completes concurrently with another write, S3 returns 409 and may keep neither. Ensure repeats the whole upload.
func TestContentAgain(t *testing.T) {
	newPlace(t, plain).onFakeClock(t, func(t *testing.T, i *interceptor) {
		i.fault = on("CompleteMultipartUpload", func(*http.Request, func() *http.Response) (*http.Response, error) {
			if i.count("CreateMultipartUpload") == 3 {
				return nil, nil
			}
			return refuse(http.StatusConflict, "ConditionalRequestConflict"), nil
		})
		_, err := i.open().Ensure(t.Context(), "b", storetest.Content(1, 2*store.PartSize+1))
		if data, _ := i.object("b"); err != nil || len(data) != 2*store.PartSize+1 || i.uploads() > 0 {
			t.Errorf("%v; the object has %d bytes, left %d uploads", err, len(data), i.uploads())
		}
	})
}

// Ensure uses S3's checksum to detect a corrupt object of the right size.
func TestContentIsReplaced(t *testing.T) {
	p := newPlace(t, plain)
	for _, size := range []int64{small, 2*store.PartSize + 1} {
		p.onFakeClock(t, func(t *testing.T, i *interceptor) {
			content := storetest.Content(1, size)
			if _, err := i.open().Ensure(t.Context(), "b", storetest.Content(2, size)); err != nil {
				t.Fatal(err)
			}
			if sent, err := i.open().Ensure(t.Context(), "b", content); err != nil || !sent {
				t.Errorf("%d bytes: %t, %v", size, sent, err)
			}
			i.fault = on("HeadObject", func(_ *http.Request, serve func() *http.Response) (*http.Response, error) {
				response := serve()
				response.Header.Del("X-Amz-Checksum-Sha256") // as for objects written by other tools
				return response, nil
			})
			if sent, err := i.open().Ensure(t.Context(), "b", content); err != nil || sent {
				t.Errorf("%d bytes without a checksum: %t, %v", size, sent, err)
			}
		})
	}
}

package store_test

import (
	"context"
	"errors"
	"io"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"rekindle/agent/store"
	"rekindle/agent/store/storetest"
)

const (
	small = 1000
	large = 9 << 20 // two parts
)

// Under any fault, Upload's result matches the state of the object, and no parts are left behind.
func TestS3UploadUnderFaults(t *testing.T) {
	if testing.Short() {
		t.Skip("make test-all runs it")
	}
	for _, c := range []struct {
		name  string
		size  int64
		fault storetest.Fault
		want  string // substring of the error; "" means success
	}{
		{"put, answer lost", small, storetest.On("PutObject", storetest.Lost, nil), ""},
		{"put, answer lost each time", small, storetest.On("PutObject", storetest.Lost), ""},
		{"put, 500 though it was done", small, storetest.On("PutObject", storetest.FailAfter(500, "InternalError"), nil), ""},
		{"put, 412 for what the client did before", small, storetest.On("PutObject", storetest.FailAfter(412, "PreconditionFailed"), nil), ""},
		{"put, 409 and nobody won", small, storetest.On("PutObject", storetest.FailWith(409, "ConditionalRequestConflict"), nil), ""},
		{"put, 409 for ever", small, storetest.On("PutObject", storetest.FailWith(409, "ConditionalRequestConflict")), "does not exist; upload it again"},
		{"put, 503 thrice", small, storetest.On("PutObject", storetest.FailWith(503, "SlowDown"), storetest.FailWith(503, "SlowDown"), storetest.Reset, nil), ""},
		{"put, 503 for ever", small, storetest.On("PutObject", storetest.FailWith(503, "SlowDown")), "SlowDown"},
		{"put, denied", small, storetest.On("PutObject", storetest.FailWith(403, "AccessDenied")), "AccessDenied"},
		{"put, damaged on the way", small, storetest.On("PutObject", storetest.FailWith(400, "BadDigest"), nil), ""},
		{"put, unreadable and unanswered", small, storetest.Both(storetest.On("PutObject", storetest.Reset), storetest.On("HeadObject", storetest.FailWith(403, "Forbidden"))), "is unknown"},
		{"begin, denied", large, storetest.On("CreateMultipartUpload", storetest.FailWith(403, "AccessDenied")), "create multipart upload"},
		{"begin, 503", large, storetest.On("CreateMultipartUpload", storetest.FailWith(503, "SlowDown"), nil), ""},
		{"part, cut in the middle", large, storetest.On("UploadPart", storetest.Reset, nil, storetest.Reset, nil), ""},
		{"part, answer lost", large, storetest.On("UploadPart", nil, storetest.Lost, nil), ""},
		{"part, cut for ever", large, storetest.On("UploadPart", nil, storetest.Reset), "connection reset"},
		{"part, denied", large, storetest.On("UploadPart", nil, storetest.FailWith(403, "AccessDenied")), "AccessDenied"},
		{"finish, answer lost", large, storetest.On("CompleteMultipartUpload", storetest.Lost, nil), ""},
		{"finish, answer lost each time", large, storetest.On("CompleteMultipartUpload", storetest.Lost), ""},
		{"finish, 500 though it was done", large, storetest.On("CompleteMultipartUpload", storetest.FailAfter(500, "InternalError"), nil), ""},
		{"finish, 412 for what the client did before", large, storetest.On("CompleteMultipartUpload", storetest.FailAfter(412, "PreconditionFailed"), nil), ""},
		{"finish, 404 for what the client did before", large, storetest.On("CompleteMultipartUpload", storetest.FailAfter(404, "NoSuchUpload"), nil), ""},
		{"finish, 200 that holds an error", large, storetest.On("CompleteMultipartUpload", storetest.FailWith(200, "InternalError"), nil), ""},
		{"finish, 409 and nobody won", large, storetest.On("CompleteMultipartUpload", storetest.FailWith(409, "ConditionalRequestConflict"), nil), ""},
		{"finish, denied", large, storetest.On("CompleteMultipartUpload", storetest.FailWith(403, "AccessDenied")), "AccessDenied"},
		{"finish, 503 for ever", large, storetest.On("CompleteMultipartUpload", storetest.FailWith(503, "SlowDown")), "SlowDown"},
		{"finish, answer storetest.Lost, then silence but for the end", large, storetest.Both(storetest.On("CompleteMultipartUpload", storetest.Lost, storetest.Reset),
			storetest.On("HeadObject", storetest.FailWith(500, "InternalError"), storetest.FailWith(500, "InternalError"), storetest.FailWith(500, "InternalError"),
				storetest.FailWith(500, "InternalError"), storetest.FailWith(500, "InternalError"), storetest.FailWith(500, "InternalError"), nil)), ""},
		{"abort, 503", large, storetest.Both(storetest.On("UploadPart", storetest.FailWith(403, "AccessDenied")), storetest.On("AbortMultipartUpload", storetest.FailWith(503, "SlowDown"), nil)), "AccessDenied"},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				bucket := storetest.NewBucket()
				bucket.Fault = c.fault
				blob, err := open(bucket).Upload(t.Context(), "b", storetest.Noise(1, c.size))
				made, there := bucket.Objects["p/b"]
				switch {
				case c.want == "" && (err != nil || !there || blob.Size != c.size || string(blob.Version) != made.ETag()):
					t.Errorf("%+v, error %v; there %t", blob, err, there)
				case c.want != "" && (err == nil || !strings.Contains(err.Error(), c.want) || there || errors.Is(err, store.ErrConflict)):
					t.Errorf("error %v, want one with %q; there %t", err, c.want, there)
				}
				if there && storetest.Digest(t, strings.NewReader(string(made.Data))) != storetest.Digest(t, storetest.Noise(1, c.size)) {
					t.Error("something else was written than was given")
				}
				if len(bucket.Uploads) > 0 {
					t.Errorf("left %v", bucket.Uploads)
				}
			})
		})
	}
}

// Upload never overwrites an existing object, even if no response reveals that it exists.
func TestS3UploadLeavesOthersAlone(t *testing.T) {
	for _, c := range []struct {
		name  string
		size  int64
		fault storetest.Fault
	}{
		{"put", small, nil}, {"put, answer lost", small, storetest.On("PutObject", storetest.Lost)},
		{"put, unreadable", small, storetest.On("HeadObject", storetest.FailWith(403, "Forbidden"))},
		{"parts", large, nil}, {"parts, answer lost", large, storetest.On("CompleteMultipartUpload", storetest.Lost)},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				bucket := storetest.NewBucket()
				bucket.SetObject("p/b", []byte("another's"), http.Header{"X-Amz-Meta-Rekindle-Upload": {"other"}})
				bucket.Fault = c.fault
				_, err := open(bucket).Upload(t.Context(), "b", storetest.Noise(1, c.size))
				if !errors.Is(err, store.ErrConflict) || string(bucket.Objects["p/b"].Data) != "another's" || len(bucket.Uploads) > 0 {
					t.Errorf("error %v, holds %d bytes, left %v", err, len(bucket.Objects["p/b"].Data), bucket.Uploads)
				}
			})
		})
	}
}

// An upload that stalls at any stage times out and is aborted.
func TestS3UploadStandsStill(t *testing.T) {
	hanging := func(size int64) (io.Reader, func()) {
		r, w := io.Pipe()
		return io.MultiReader(storetest.Noise(1, size), r), func() { _ = w.Close() }
	}
	for _, c := range []struct {
		name  string
		given int64
		ends  bool // the reader reaches EOF
		fault storetest.Fault
		want  time.Duration // until Upload returns
	}{
		{"the reader, at once", 0, false, nil, 20 * time.Second},
		{"the reader, in the middle", large, false, nil, 20 * time.Second},
		{"a small object", small, true, storetest.On("PutObject", storetest.BlackHole), 20 * time.Second},
		{"the beginning", large, true, storetest.On("CreateMultipartUpload", storetest.BlackHole), 30 * time.Second},
		{"a part", large, true, storetest.On("UploadPart", nil, storetest.BlackHole), 20 * time.Second},
		{"the end", large, true, storetest.On("CompleteMultipartUpload", storetest.BlackHole), 200 * time.Second},
		{"a part and the way out", large, true, storetest.Both(storetest.On("UploadPart", storetest.BlackHole), storetest.On("AbortMultipartUpload", storetest.BlackHole)), 30 * time.Second},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				bucket := storetest.NewBucket()
				bucket.Fault = c.fault
				r, end := hanging(c.given)
				if c.ends {
					r = storetest.Noise(1, c.given)
				}
				began := time.Now()
				_, err := open(bucket, store.WithStallTimeout(20*time.Second)).Upload(t.Context(), "b", r)
				// Allow for the pause before the check that the aborted upload is gone.
				if took := time.Since(began); err == nil || took < c.want || took > c.want+time.Second {
					t.Errorf("after %s: %v", took, err)
				}
				if c.want == 20*time.Second && !strings.Contains(err.Error(), "no bytes for 20s") {
					t.Error(err)
				}
				if len(bucket.Objects) > 0 || len(bucket.Uploads) > 0 && bucket.Count("AbortMultipartUpload") == 0 {
					t.Errorf("left %v, %v", bucket.Objects, bucket.Uploads)
				}
				end() // synctest detects leaked goroutines
			})
		})
	}
}

// An upload that makes progress, however slowly, does not time out.
func TestS3UploadSlowly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		bucket := storetest.NewBucket()
		source := storetest.Noise(1, small)
		slow := readers(func(p []byte) (int, error) {
			time.Sleep(19 * time.Second)
			return source.Read(p[:min(len(p), 50)])
		})
		blobs := open(bucket, store.WithStallTimeout(20*time.Second))
		if _, err := blobs.Upload(t.Context(), "b", slow); err != nil {
			t.Errorf("slow to read: %v", err)
		}
		bucket.Fault = func(r *http.Request, serve func() *http.Response) (*http.Response, error) {
			body := r.Body
			r.Body = io.NopCloser(readers(func(p []byte) (int, error) {
				time.Sleep(19 * time.Second)
				return body.Read(p[:min(len(p), 100)])
			}))
			return serve(), r.Context().Err()
		}
		if _, err := blobs.Upload(t.Context(), "c", storetest.Noise(1, small)); err != nil {
			t.Errorf("slow to send: %v", err)
		}
	})
}

// Upload waits for the CreateMultipartUpload response even after cancellation, because it needs the upload ID to abort.
func TestS3UploadCancelledAtTheBeginning(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		bucket := storetest.NewBucket()
		bucket.Fault = storetest.On("CreateMultipartUpload", func(r *http.Request, serve func() *http.Response) (*http.Response, error) {
			answer := serve()
			cancel()
			select {
			case <-time.After(5 * time.Second):
				return answer, nil
			case <-r.Context().Done():
				return nil, r.Context().Err()
			}
		})
		_, err := open(bucket).Upload(ctx, "b", storetest.Noise(1, large))
		if !errors.Is(err, context.Canceled) || bucket.Began != 1 || len(bucket.Uploads) > 0 {
			t.Errorf("%v, left %v", err, bucket.Uploads)
		}
	})
}

// CompleteMultipartUpload appears to be lost, but reaches S3 just as the upload is aborted.
func TestS3UploadIsMadeLate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		bucket := storetest.NewBucket()
		var late func() *http.Response
		bucket.Fault = storetest.Both(storetest.On("CompleteMultipartUpload", func(_ *http.Request, serve func() *http.Response) (*http.Response, error) {
			late = serve
			return nil, errServer
		}), storetest.On("AbortMultipartUpload", func(_ *http.Request, serve func() *http.Response) (*http.Response, error) {
			late()
			return serve(), nil
		}))
		if blob, err := open(bucket).Upload(t.Context(), "b", storetest.Noise(1, large)); err != nil || blob.Size != large {
			t.Errorf("%+v, %v", blob, err)
		}
	})
}

// An upload whose size is a multiple of the part size sends no empty trailing part.
func TestS3UploadOfWholeParts(t *testing.T) {
	for size, want := range map[int64]int{8 << 20: 1, 16 << 20: 2, 16<<20 + 1: 3} {
		bucket := storetest.NewBucket()
		if _, err := open(bucket).Upload(t.Context(), "b", storetest.Noise(1, size)); err != nil || bucket.Count("UploadPart") != want {
			t.Errorf("%d bytes: %d parts, %v", size, bucket.Count("UploadPart"), err)
		}
	}
}

// Upload fails if the object it created is incomplete.
func TestS3UploadArrivesInPart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		bucket := storetest.NewBucket()
		bucket.Fault = storetest.On("CompleteMultipartUpload", func(_ *http.Request, serve func() *http.Response) (*http.Response, error) {
			answer := serve()
			made := bucket.Objects["p/b"]
			made.Data = made.Data[:8<<20]
			bucket.Objects["p/b"] = made
			return answer, nil
		})
		_, err := open(bucket).Upload(t.Context(), "b", storetest.Noise(1, large))
		if err == nil || !strings.Contains(err.Error(), "the store has 8388608 bytes of 9437184") {
			t.Error(err)
		}
	})
}

// A caller that cancels during the last request still learns the outcome.
func TestS3UploadCancelledAtTheEnd(t *testing.T) {
	for _, size := range []int64{small, large} {
		for _, performed := range []bool{false, true} {
			synctest.Test(t, func(t *testing.T) {
				ctx, cancel := context.WithCancel(t.Context())
				cut := func(_ *http.Request, serve func() *http.Response) (*http.Response, error) {
					if performed {
						serve()
					}
					cancel()
					return nil, ctx.Err()
				}
				bucket := storetest.NewBucket()
				bucket.Fault = storetest.Both(storetest.On("PutObject", cut), storetest.On("CompleteMultipartUpload", cut))
				_, err := open(bucket).Upload(ctx, "b", storetest.Noise(1, size))
				_, there := bucket.Objects["p/b"]
				if there != performed || there != (err == nil) || len(bucket.Uploads) > 0 {
					t.Errorf("%d bytes: error %v, there %t, left %v", size, err, there, bucket.Uploads)
				}
			})
		}
	}
}

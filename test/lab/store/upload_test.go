package store

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"rekindle/agent/store"
	"rekindle/agent/store/storetest"
)

type readerFunc func([]byte) (int, error)

func (f readerFunc) Read(p []byte) (int, error) { return f(p) }

// Under any fault, and without the SDK's retries, Upload's result matches the state of the object, and no parts are left behind.
func TestUploadRetries(t *testing.T) {
	skipIfShort(t)
	p := newPlace(t, plain)
	for _, c := range []struct {
		name  string
		size  int64
		fault fault
		want  string // substring of the error; "" means success
	}{
		{"put, answer lost", small, on("PutObject", lost, nil), ""},
		{"put, answer lost each time", small, on("PutObject", lost), ""},
		{"put, 500 though it was done", small, on("PutObject", failAfter(500, "InternalError"), nil), ""},
		{"put, 412 for what the client did before", small, on("PutObject", failAfter(412, "PreconditionFailed"), nil), ""},
		{"put, 409 and nobody won", small, on("PutObject", failWith(409, "ConditionalRequestConflict"), nil), ""},
		{"put, 409 for ever", small, on("PutObject", failWith(409, "ConditionalRequestConflict")), "does not exist; upload it again"},
		{"put, 503 thrice", small, on("PutObject", failWith(503, "SlowDown"), failWith(503, "SlowDown"), reset, nil), ""},
		{"put, 503 for ever", small, on("PutObject", failWith(503, "SlowDown")), "SlowDown"},
		{"put, denied", small, on("PutObject", failWith(403, "AccessDenied")), "AccessDenied"},
		{"put, damaged on the way", small, on("PutObject", failWith(400, "BadDigest"), nil), ""},
		{"put, unreadable and unanswered", small, both(on("PutObject", reset), on("HeadObject", failWith(403, "Forbidden"))), "is unknown"},
		{"begin, denied", large, on("CreateMultipartUpload", failWith(403, "AccessDenied")), "create multipart upload"},
		{"begin, 503", large, on("CreateMultipartUpload", failWith(503, "SlowDown"), nil), ""},
		{"part, cut in the middle", large, on("UploadPart", reset, nil, reset, nil), ""},
		{"part, answer lost", large, on("UploadPart", nil, lost, nil), ""},
		{"part, cut for ever", large, on("UploadPart", nil, reset), "connection reset"},
		{"part, denied", large, on("UploadPart", nil, failWith(403, "AccessDenied")), "AccessDenied"},
		{"finish, answer lost", large, on("CompleteMultipartUpload", lost, nil), ""},
		{"finish, answer lost each time", large, on("CompleteMultipartUpload", lost), ""},
		{"finish, 500 though it was done", large, on("CompleteMultipartUpload", failAfter(500, "InternalError"), nil), ""},
		{"finish, 412 for what the client did before", large, on("CompleteMultipartUpload", failAfter(412, "PreconditionFailed"), nil), ""},
		{"finish, 404 for what the client did before", large, on("CompleteMultipartUpload", failAfter(404, "NoSuchUpload"), nil), ""},
		{"finish, 200 that holds an error", large, on("CompleteMultipartUpload", failWith(200, "InternalError"), nil), ""},
		{"finish, 409 and nobody won", large, on("CompleteMultipartUpload", failWith(409, "ConditionalRequestConflict"), nil), ""},
		{"finish, denied", large, on("CompleteMultipartUpload", failWith(403, "AccessDenied")), "AccessDenied"},
		{"finish, 503 for ever", large, on("CompleteMultipartUpload", failWith(503, "SlowDown")), "SlowDown"},
		{"finish, answer lost, then silence but for the end", large, both(on("CompleteMultipartUpload", lost, reset),
			on("HeadObject", failWith(500, "InternalError"), failWith(500, "InternalError"), failWith(500, "InternalError"),
				failWith(500, "InternalError"), failWith(500, "InternalError"), failWith(500, "InternalError"), nil)), ""},
		{"abort, 503", large, both(on("UploadPart", failWith(403, "AccessDenied")), on("AbortMultipartUpload", failWith(503, "SlowDown"), nil)), "AccessDenied"},
	} {
		t.Run(c.name, func(t *testing.T) {
			p.onFakeClock(t, func(t *testing.T, i *interceptor) {
				i.fault = c.fault
				blob, err := i.open().Upload(t.Context(), "b", storetest.Noise(1, c.size))
				data, version := i.object("b")
				there := version != ""
				switch {
				case c.want == "" && (err != nil || !there || blob.Size != c.size || blob.Version != version):
					t.Errorf("%+v, error %v; there %t", blob, err, there)
				case c.want != "" && (err == nil || !strings.Contains(err.Error(), c.want) || there || errors.Is(err, store.ErrConflict)):
					t.Errorf("error %v, want one with %q; there %t", err, c.want, there)
				}
				if there && storetest.Digest(t, bytes.NewReader(data)) != storetest.Digest(t, storetest.Noise(1, c.size)) {
					t.Error("something else was written than was given")
				}
				if i.uploads() > 0 {
					t.Errorf("left %d uploads", i.uploads())
				}
			})
		})
	}
}

// Upload never overwrites an existing object, even if no response reveals that it exists.
func TestUploadLeavesOthersAlone(t *testing.T) {
	p := newPlace(t, plain)
	for _, c := range []struct {
		name  string
		size  int64
		fault fault
	}{
		{"put", small, nil}, {"put, answer lost", small, on("PutObject", lost)},
		{"put, unreadable", small, on("HeadObject", failWith(403, "Forbidden"))},
		{"parts", large, nil}, {"parts, answer lost", large, on("CompleteMultipartUpload", lost)},
	} {
		t.Run(c.name, func(t *testing.T) {
			p.onFakeClock(t, func(t *testing.T, i *interceptor) {
				if _, err := i.open().Upload(t.Context(), "b", strings.NewReader("another's")); err != nil {
					t.Fatal(err)
				}
				i.fault = c.fault
				_, err := i.open().Upload(t.Context(), "b", storetest.Noise(1, c.size))
				if data, _ := i.object("b"); !errors.Is(err, store.ErrConflict) || string(data) != "another's" || i.uploads() > 0 {
					t.Errorf("error %v, holds %d bytes, left %d uploads", err, len(data), i.uploads())
				}
			})
		})
	}
}

// An upload that stalls at any stage times out and is aborted.
func TestUploadStalls(t *testing.T) {
	p := newPlace(t, plain)
	hanging := func(size int64) (io.Reader, func()) {
		r, w := io.Pipe()
		return io.MultiReader(storetest.Noise(1, size), r), func() { _ = w.Close() }
	}
	for _, c := range []struct {
		name  string
		given int64
		ends  bool // the reader reaches EOF
		fault fault
		want  time.Duration // until Upload returns
	}{
		{"the reader, at once", 0, false, nil, 20 * time.Second},
		{"the reader, in the middle", large, false, nil, 20 * time.Second},
		{"a small object", small, true, on("PutObject", blackHole), 20 * time.Second},
		{"the beginning", large, true, on("CreateMultipartUpload", blackHole), 30 * time.Second},
		{"a part", large, true, on("UploadPart", nil, blackHole), 20 * time.Second},
		{"the end", large, true, on("CompleteMultipartUpload", blackHole), 200 * time.Second},
		{"a part and the way out", large, true, both(on("UploadPart", blackHole), on("AbortMultipartUpload", blackHole)), 30 * time.Second},
	} {
		t.Run(c.name, func(t *testing.T) {
			p.onFakeClock(t, func(t *testing.T, i *interceptor) {
				i.fault = c.fault
				r, end := hanging(c.given)
				if c.ends {
					r = storetest.Noise(1, c.given)
				}
				began := time.Now()
				_, err := i.open(store.WithStallTimeout(20*time.Second)).Upload(t.Context(), "b", r)
				// Allow for the pause before the check that the aborted upload is gone.
				if took := time.Since(began); err == nil || took < c.want || took > c.want+time.Second {
					t.Errorf("after %s: %v", took, err)
				}
				if c.want == 20*time.Second && !strings.Contains(err.Error(), "no bytes for 20s") {
					t.Error(err)
				}
				if _, version := i.object("b"); version != "" || i.uploads() > 0 && i.count("AbortMultipartUpload") == 0 {
					t.Errorf("left version %q and %d uploads", version, i.uploads())
				}
				end() // synctest detects leaked goroutines
			})
		})
	}
}

// An upload that makes progress, however slowly, does not time out.
func TestUploadSlowly(t *testing.T) {
	p := newPlace(t, plain)
	p.onFakeClock(t, func(t *testing.T, i *interceptor) {
		source := storetest.Noise(1, small)
		slow := readerFunc(func(p []byte) (int, error) {
			time.Sleep(19 * time.Second)
			return source.Read(p[:min(len(p), 50)])
		})
		blobs := i.open(store.WithStallTimeout(20 * time.Second))
		if _, err := blobs.Upload(t.Context(), "b", slow); err != nil {
			t.Errorf("slow to read: %v", err)
		}
		i.fault = func(r *http.Request, serve func() *http.Response) (*http.Response, error) {
			body := r.Body
			r.Body = io.NopCloser(readerFunc(func(p []byte) (int, error) {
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
func TestUploadCancelledAtTheBeginning(t *testing.T) {
	p := newPlace(t, plain)
	p.onFakeClock(t, func(t *testing.T, i *interceptor) {
		ctx, cancel := context.WithCancel(t.Context())
		i.fault = on("CreateMultipartUpload", func(r *http.Request, serve func() *http.Response) (*http.Response, error) {
			response := serve()
			cancel()
			select {
			case <-time.After(5 * time.Second):
				return response, nil
			case <-r.Context().Done():
				return nil, r.Context().Err()
			}
		})
		_, err := i.open().Upload(ctx, "b", storetest.Noise(1, large))
		if !errors.Is(err, context.Canceled) || i.count("CreateMultipartUpload") != 1 || i.uploads() > 0 {
			t.Errorf("%v, left %d uploads", err, i.uploads())
		}
	})
}

// CompleteMultipartUpload appears to be lost, but reaches S3 just as the upload is aborted.
func TestUploadIsMadeLate(t *testing.T) {
	p := newPlace(t, plain)
	p.onFakeClock(t, func(t *testing.T, i *interceptor) {
		var late *http.Request
		i.fault = both(on("CompleteMultipartUpload", func(r *http.Request, _ func() *http.Response) (*http.Response, error) {
			late = r.Clone(r.Context())
			return nil, errors.Join(errors.New("503"), buffer(&late.Body))
		}), on("AbortMultipartUpload", func(_ *http.Request, serve func() *http.Response) (*http.Response, error) {
			if late != nil {
				if _, err := forward(late); err != nil {
					t.Error(err)
				}
				late = nil
			}
			return serve(), nil
		}))
		if blob, err := i.open().Upload(t.Context(), "b", storetest.Noise(1, large)); err != nil || blob.Size != large {
			t.Errorf("%+v, %v", blob, err)
		}
	})
}

// An upload whose size is a multiple of the part size sends no empty trailing part.
func TestUploadOfWholeParts(t *testing.T) {
	p := newPlace(t, plain)
	for size, want := range map[int64]int{8 << 20: 1, 16 << 20: 2, 16<<20 + 1: 3} {
		p.onFakeClock(t, func(t *testing.T, i *interceptor) {
			if _, err := i.open().Upload(t.Context(), "b", storetest.Noise(1, size)); err != nil || i.count("UploadPart") != want {
				t.Errorf("%d bytes: %d parts, %v", size, i.count("UploadPart"), err)
			}
		})
	}
}

// Upload fails if the object it created is incomplete.
func TestUploadArrivesInPart(t *testing.T) {
	p := newPlace(t, plain)
	p.onFakeClock(t, func(t *testing.T, i *interceptor) {
		i.fault = on("HeadObject", func(_ *http.Request, serve func() *http.Response) (*http.Response, error) {
			response := serve()
			response.Header.Set("Content-Length", fmt.Sprint(8*mib))
			return response, nil
		})
		_, err := i.open().Upload(t.Context(), "b", storetest.Noise(1, large))
		if err == nil || !strings.Contains(err.Error(), "the store has 8388608 bytes of 9437184") {
			t.Error(err)
		}
	})
}

// A caller that cancels during the last request still learns the outcome.
func TestUploadCancelledAtTheEnd(t *testing.T) {
	p := newPlace(t, plain)
	for _, size := range []int64{small, large} {
		for _, performed := range []bool{false, true} {
			p.onFakeClock(t, func(t *testing.T, i *interceptor) {
				ctx, cancel := context.WithCancel(t.Context())
				cut := func(_ *http.Request, serve func() *http.Response) (*http.Response, error) {
					if performed {
						serve()
					}
					cancel()
					return nil, ctx.Err()
				}
				i.fault = both(on("PutObject", cut), on("CompleteMultipartUpload", cut))
				_, err := i.open().Upload(ctx, "b", storetest.Noise(1, size))
				_, version := i.object("b")
				there := version != ""
				if there != performed || there != (err == nil) || i.uploads() > 0 {
					t.Errorf("%d bytes: error %v, there %t, left %d uploads", size, err, there, i.uploads())
				}
			})
		}
	}
}

// The KMS key is sent only for objects under its prefix: for records, and for single and multipart uploads.
func TestEncryption(t *testing.T) {
	const arn = "arn:aws-cn:kms:cn-north-1:1:key/k"
	newPlace(t, plain).onFakeClock(t, func(t *testing.T, i *interceptor) {
		var sent string
		record := func(r *http.Request, _ func() *http.Response) (*http.Response, error) {
			const name = "X-Amz-Server-Side-Encryption"
			sent = fmt.Sprintf("%s %s %s", r.Header.Get(name), r.Header.Get(name+"-Aws-Kms-Key-Id"), r.Header.Get(name+"-Bucket-Key-Enabled"))
			return nil, nil
		}
		expect := func(key, want string, err error) {
			t.Helper()
			if err != nil || sent != want {
				t.Errorf("%s: sent %q, want %q, error %v", key, sent, want, err)
			}
			sent = ""
		}
		i.fault = both(on("PutObject", record), on("CreateMultipartUpload", record))
		s := i.open(store.EncryptUnder("/pki/private/", arn), store.EncryptUnder("own", ""),
			store.EncryptUnder("etcd/main/backups", "alias/backup"), store.EncryptUnder("etcd/events", ""), store.EncryptUnder("key", ""))
		for key, want := range map[string]string{
			"pki/private/etcd.json": "aws:kms " + arn + " true", "own/x": "aws:kms  true",
			"pki/public/etcd.crt": "  ", "key": "  ", "x/pki/private/y": "  ",
		} {
			version, err := s.Put(t.Context(), key, []byte("1"), "")
			expect(key, want, err)
			_, err = s.Put(t.Context(), key, []byte("2"), version)
			expect(key, want, err)
			if _, _, err := s.Get(t.Context(), key); err != nil {
				t.Error(err)
			}
		}
		for key, want := range map[string]string{
			"etcd/main/backups/x": "aws:kms alias/backup true", "etcd/events/x": "aws:kms  true", "etcd/main/x": "  ",
		} {
			for _, size := range []int64{small, large} {
				_, err := s.Upload(t.Context(), fmt.Sprint(key, size), storetest.Noise(1, size))
				expect(key, want, err)
			}
		}
	})
}

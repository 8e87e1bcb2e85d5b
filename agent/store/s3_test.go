package store_test

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"

	"rekindle/agent/store"
	"rekindle/internal/needs"
)

// stub is an HTTP client that returns canned responses, for those that a healthy server never sends. Tests that need S3's behaviour
// use the real server, in test/lab/store.
type stub func(*http.Request) (*http.Response, error)

func (s stub) Do(r *http.Request) (*http.Response, error) { return s(r) }

// open returns an S3 store whose requests go to client. The SDK does not retry.
func open(client stub, options ...store.S3Option) *store.S3 {
	return store.NewS3(s3.New(s3.Options{Region: "cn-north-1", BaseEndpoint: aws.String("http://bucket"), UsePathStyle: true,
		RetryMaxAttempts: 1, HTTPClient: client}), "bucket", "p", options...)
}

// respond returns the given status, body and headers.
func respond(status int, body io.Reader, header ...string) stub {
	return func(*http.Request) (*http.Response, error) {
		response := &http.Response{StatusCode: status, Header: http.Header{}, Body: io.NopCloser(body), ContentLength: -1}
		for n := 0; n < len(header); n += 2 {
			response.Header.Set(header[n], header[n+1])
		}
		return response, nil
	}
}

// failWith returns an S3 error.
func failWith(status int, code string) stub {
	return func(r *http.Request) (*http.Response, error) {
		return respond(status, strings.NewReader("<Error><Code>"+code+"</Code></Error>"))(r)
	}
}

func reset(*http.Request) (*http.Response, error) { return nil, errors.New("connection reset by peer") }

func TestS3Unknown(t *testing.T) {
	needs.Time(t)
	for _, answer := range []struct {
		status int
		code   string
	}{{403, "AccessDenied"}, {404, "NoSuchBucket"}, {500, "InternalError"}, {503, "SlowDown"}} {
		t.Run(answer.code, func(t *testing.T) {
			records := open(failWith(answer.status, answer.code))
			if _, _, err := records.Get(t.Context(), "k"); err == nil || errors.Is(err, store.ErrAbsent) {
				t.Errorf("get: %v: what cannot be read was taken for absent", err)
			}
			if _, err := records.Put(t.Context(), "k", nil, "v"); err == nil || errors.Is(err, store.ErrConflict) {
				t.Errorf("put: %v", err)
			}
			if _, err := records.List(t.Context(), "k", 0); err == nil {
				t.Error("list: no error")
			}
			if err := records.Delete(t.Context(), "k"); err == nil {
				t.Error("delete: no error")
			}
		})
	}
}

func TestOnlyAnUnusableKeyIsDroppedFromARecord(t *testing.T) {
	for code, want := range map[string]bool{"KMS.DisabledException": true, "KMS.ThrottlingException": false, "KMS.KMSInternalException": false} {
		const mode = "X-Amz-Server-Side-Encryption"
		dropped := false
		records := open(func(r *http.Request) (*http.Response, error) {
			switch {
			case r.Method != http.MethodPut:
				return respond(200, http.NoBody, mode, "aws:kms", "ETag", "v")(r)
			case r.Header.Get(mode) != "":
				return failWith(400, code)(r)
			}
			dropped = true
			return respond(200, http.NoBody, "ETag", "w")(r)
		})
		if _, err := records.Put(t.Context(), "k", []byte("new"), "v"); dropped != want || (err == nil) != want {
			t.Errorf("%s: got %v, and written without the key: %t; want %t", code, err, dropped, want)
		}
	}
}

func TestOnlyTheAuditLogIsLocked(t *testing.T) {
	for _, tc := range []struct {
		key      string
		days     int
		wantMode string
	}{{"audit/a", 400, "COMPLIANCE"}, {"audit/a", 0, ""}, {"etcd/main/lineage", 400, ""}, {"auditors", 400, ""}} {
		var sent http.Header
		records := open(func(r *http.Request) (*http.Response, error) {
			sent = r.Header
			return respond(200, http.NoBody, "ETag", "v")(r)
		}, store.LockAuditLog(tc.days))
		if _, err := records.Put(t.Context(), tc.key, []byte("line"), ""); err != nil {
			t.Fatal(err)
		}

		if got := sent.Get("X-Amz-Object-Lock-Mode"); got != tc.wantMode {
			t.Errorf("%s, %d days: got mode %q, want %q", tc.key, tc.days, got, tc.wantMode)
		}
		until, _ := time.Parse(time.RFC3339, sent.Get("X-Amz-Object-Lock-Retain-Until-Date"))
		if tc.wantMode != "" && time.Now().AddDate(0, 0, tc.days).Sub(until).Abs() > time.Hour {
			t.Errorf("%s: got a lock until %s, want %d days", tc.key, until, tc.days)
		}
	}
}

// A response that does not match the request is an error, never a successful short read.
func TestS3OpenAnswers(t *testing.T) {
	body := func() io.Reader { return strings.NewReader("0123456789") }
	for name, c := range map[string]struct {
		offset, length int64
		answer         stub
		want           string
		short          bool // io.ErrUnexpectedEOF
	}{
		"whole":                   {0, 0, respond(200, body(), "Content-Length", "10"), "", false},
		"whole, cut":              {0, 0, respond(200, body(), "Content-Length", "11"), "1 bytes are missing", true},
		"whole, more":             {0, 0, respond(200, body(), "Content-Length", "9"), "1 bytes more", false},
		"whole, of no length":     {0, 0, respond(200, body()), "no Content-Length", false},
		"range":                   {5, 10, respond(206, body(), "Content-Range", "bytes 5-14/20"), "", false},
		"range, cut":              {5, 11, respond(206, body(), "Content-Range", "bytes 5-15/20"), "1 bytes are missing", true},
		"range, more":             {5, 9, respond(206, body(), "Content-Range", "bytes 5-13/20"), "1 bytes more", false},
		"range, object too short": {5, 12, respond(206, body(), "Content-Range", "bytes 5-14/15"), "got 10", true},
		"range ignored":           {5, 5, respond(200, body(), "Content-Length", "10"), "did not return the requested range", false},
		"another range":           {5, 10, respond(206, body(), "Content-Range", "bytes 0-9/20"), "a different range", false},
		"nonsense":                {5, 10, respond(206, body(), "Content-Range", "bytes 5-4/20"), "a different range", false},
		"to the end":              {5, 0, respond(206, body(), "Content-Range", "bytes 5-14/15"), "", false},
		"to the end, not quite":   {5, 0, respond(206, body(), "Content-Range", "bytes 5-14/16"), "only part", false},
		"denied":                  {0, 0, failWith(403, "AccessDenied"), "AccessDenied", false},
		"archived":                {0, 0, failWith(403, "InvalidObjectState"), "aws s3api restore-object", false},
		"no bucket":               {0, 0, failWith(404, "NoSuchBucket"), "NoSuchBucket", false},
		"no answer":               {0, 0, reset, "reset", false},
	} {
		t.Run(name, func(t *testing.T) {
			var data []byte
			got, err := open(c.answer).Open(t.Context(), "b", c.offset, c.length)
			if err == nil {
				data, err = io.ReadAll(got)
				_ = got.Close()
			}
			if c.want == "" && (err != nil || string(data) != "0123456789") {
				t.Errorf("%q, %v", data, err)
			}
			if c.want != "" && (err == nil || !strings.Contains(err.Error(), c.want) || !strings.Contains(err.Error(), "s3://bucket/p/b")) {
				t.Errorf("%q, %v", data, err)
			}
			if errors.Is(err, io.ErrUnexpectedEOF) != c.short || errors.Is(err, store.ErrAbsent) {
				t.Errorf("%v", err)
			}
		})
	}
}

// The stall timeout aborts a stalled response but tolerates a slow consumer.
func TestS3OpenStandsStill(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := respond(200, strings.NewReader("0123456789"), "Content-Length", "10")
		blobs := open(func(r *http.Request) (*http.Response, error) { return server(r) }, store.WithStallTimeout(20*time.Second))
		body, err := blobs.Open(t.Context(), "b", 0, 0)
		if err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Hour)
		if data, err := io.ReadAll(body); err != nil || string(data) != "0123456789" {
			t.Errorf("%q, %v", data, err)
		}
		_ = body.Close()

		server = func(r *http.Request) (*http.Response, error) { <-r.Context().Done(); return nil, r.Context().Err() }
		began := time.Now()
		if _, err := blobs.Open(t.Context(), "b", 0, 0); err == nil || time.Since(began) != 20*time.Second {
			t.Errorf("after %s: %v", time.Since(began), err)
		}
		server = func(r *http.Request) (*http.Response, error) {
			hanging := readers(func([]byte) (int, error) { <-r.Context().Done(); return 0, r.Context().Err() })
			return respond(200, io.MultiReader(strings.NewReader("01234"), hanging), "Content-Length", "10")(r)
		}
		began = time.Now()
		if body, err = blobs.Open(t.Context(), "b", 0, 0); err != nil {
			t.Fatal(err)
		}
		data, err := io.ReadAll(body)
		if took := time.Since(began); string(data) != "01234" || err == nil || took != 20*time.Second || !strings.Contains(err.Error(), "no bytes") {
			t.Errorf("after %s: %q, %v", took, data, err)
		}
		_ = body.Close()
	})
}

// versions serves one ListObjectVersions page per argument. "v:KEY:ID" is a version and "m:KEY:ID" is a delete marker.
func versions(pages ...[]string) stub {
	return func(r *http.Request) (*http.Response, error) {
		n := 0
		if _, err := fmt.Sscan(r.URL.Query().Get("key-marker"), &n); err != nil {
			n = 0
		}
		w := httptest.NewRecorder()
		_, _ = fmt.Fprintf(w, "<ListVersionsResult><IsTruncated>%t</IsTruncated><NextKeyMarker>%d</NextKeyMarker>", n < len(pages)-1, n+1)
		for _, entry := range pages[n] {
			kind, rest, _ := strings.Cut(entry, ":")
			key, id, _ := strings.Cut(rest, ":")
			element := map[string]string{"v": "Version", "m": "DeleteMarker"}[kind]
			_, _ = fmt.Fprintf(w, "<%s><Key>p/%s</Key><VersionId>%s</VersionId></%s>", element, key, id, element)
		}
		_, _ = io.WriteString(w, "</ListVersionsResult>")
		return w.Result(), nil
	}
}

func TestS3Trace(t *testing.T) {
	for name, c := range map[string]struct {
		versions, objects stub
		there             bool // an object exists
		want              bool
		wantErr           string
	}{
		"nothing":                    {versions(nil), nil, false, false, ""},
		"a version":                  {versions([]string{"v:etcd/b:1"}), nil, false, true, ""},
		"a delete marker":            {versions([]string{"m:etcd/b:1"}), nil, false, true, ""},
		"on the second page":         {versions(nil, []string{"m:etcd/b:1"}), nil, false, true, ""},
		"no versions, nothing":       {failWith(501, "NotImplemented"), nil, false, false, ""},
		"no versions, an object":     {failWith(501, "NotImplemented"), nil, true, true, ""},
		"not implemented, so called": {failWith(501, "XNotImplemented"), nil, true, true, ""},
		"not implemented, as 400":    {failWith(400, "NotImplemented"), nil, true, true, ""},
		"versions of nothing":        {versions(nil), nil, true, true, ""},
		"denied":                     {failWith(403, "AccessDenied"), nil, true, false, "s3:ListBucketVersions"},
		"denied the objects":         {versions(nil), failWith(403, "AccessDenied"), false, false, "AccessDenied"},
		"no answer":                  {reset, nil, true, false, "reset"},
		"no answer, second listing":  {versions(nil), reset, true, false, "reset"},
		"unavailable":                {failWith(503, "SlowDown"), nil, true, false, "SlowDown"},
		"a method that is forbidden": {failWith(405, "MethodNotAllowed"), nil, true, false, "MethodNotAllowed"},
	} {
		t.Run(name, func(t *testing.T) {
			got, err := open(func(r *http.Request) (*http.Response, error) {
				switch {
				case r.URL.Query().Has("versions"):
					return c.versions(r)
				case c.objects != nil:
					return c.objects(r)
				case c.there:
					return respond(200, strings.NewReader("<ListBucketResult><Contents><Key>p/etcd/b</Key></Contents></ListBucketResult>"))(r)
				}
				return respond(200, strings.NewReader("<ListBucketResult/>"))(r)
			}).Trace(t.Context(), "etcd/")
			if got != c.want || (err == nil) != (c.wantErr == "") || err != nil && !strings.Contains(err.Error(), c.wantErr) {
				t.Errorf("%t, %v", got, err)
			}
		})
	}
}

// Remove deletes every version, oldest first and delete markers last. It leaves other objects alone.
func TestS3Remove(t *testing.T) {
	all := versions([]string{"m:b:6", "v:b:5", "v:b:4"}, []string{"m:b:3", "v:b:2", "v:b.sum:1"}, []string{"v:b/x:0"})
	oldestOnly := func(r *http.Request) (*http.Response, error) {
		if r.URL.Query().Get("versionId") == "2" {
			return respond(204, http.NoBody)(r)
		}
		return failWith(403, "AccessDenied")(r)
	}
	for name, c := range map[string]struct {
		listed  stub
		deletes stub
		want    []string // versions in the delete requests
		locked  bool
		wantErr string
	}{
		"all":                 {all, respond(204, http.NoBody), []string{"2", "4", "5", "6", "3"}, false, ""},
		"gone meanwhile":      {all, failWith(404, "NoSuchVersion"), []string{"2", "4", "5", "6", "3"}, false, ""},
		"locked":              {all, failWith(403, "AccessDenied"), []string{"2"}, true, "AccessDenied"},
		"locked, in part":     {all, oldestOnly, []string{"2", "4"}, true, `version "4"`},
		"WORM":                {all, respond(400, strings.NewReader("<Error><Code>InvalidRequest</Code><Message>Object is WORM protected</Message></Error>")), []string{"2"}, true, "WORM"},
		"another bad request": {all, failWith(400, "InvalidRequest"), []string{"2"}, false, "InvalidRequest"},
		"method":              {all, failWith(405, "MethodNotAllowed"), []string{"2"}, true, "MethodNotAllowed"},
		"wrong credentials":   {all, failWith(403, "InvalidAccessKeyId"), []string{"2"}, false, "InvalidAccessKeyId"},
		"no answer":           {all, failWith(500, "InternalError"), []string{"2"}, false, "InternalError"},
		"absent":              {versions([]string{"v:b.sum:1"}), nil, nil, false, ""},
		"denied the listing":  {failWith(403, "AccessDenied"), nil, nil, false, "s3:ListBucketVersions"},
	} {
		t.Run(name, func(t *testing.T) {
			var deleted []string
			err := open(func(r *http.Request) (*http.Response, error) {
				switch r.Method {
				case http.MethodGet:
					return c.listed(r)
				case http.MethodHead:
					return respond(404, http.NoBody)(r)
				}
				deleted = append(deleted, r.URL.Query().Get("versionId"))
				return c.deletes(r)
			}).Remove(t.Context(), "b")
			if !slices.Equal(deleted, c.want) || errors.Is(err, store.ErrLocked) != c.locked {
				t.Errorf("deleted %v, error %v", deleted, err)
			}
			if (err == nil) != (c.wantErr == "") || err != nil && (!strings.Contains(err.Error(), c.wantErr) || !strings.Contains(err.Error(), "s3://bucket/p")) {
				t.Error(err)
			}
		})
	}
}

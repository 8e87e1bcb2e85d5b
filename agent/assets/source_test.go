package assets

import (
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/s3"

	"rekindle/agent/store"
	"rekindle/agent/store/storetest"
)

// sourceKinds makes each kind of source with the same content, except S3, which test/lab/store covers.
var sourceKinds = map[string]func(t *testing.T, files map[string][]byte) Source{
	"dir": func(t *testing.T, files map[string][]byte) Source { return store.NewPublicDir(tree(t, files)) },
	"https": func(t *testing.T, files map[string][]byte) Source {
		dir := http.FileServer(http.Dir(tree(t, files)))
		return newMirror(t, func(w http.ResponseWriter, r *http.Request) {
			w.Header().Set("ETag", etagOf(files[strings.TrimPrefix(r.URL.Path, "/")]))
			dir.ServeHTTP(w, r)
		})
	},
	"https without ranges": func(t *testing.T, files map[string][]byte) Source {
		return newMirror(t, func(w http.ResponseWriter, r *http.Request) {
			data, ok := files[strings.TrimPrefix(r.URL.Path, "/")]
			switch {
			case !ok:
				http.NotFound(w, r)
			case r.Header.Get("If-Match") != "" && r.Header.Get("If-Match") != etagOf(data):
				w.WriteHeader(http.StatusPreconditionFailed)
			default:
				w.Header().Set("ETag", etagOf(data))
				w.Header().Set("Content-Length", strconv.Itoa(len(data)))
				_, _ = w.Write(data)
			}
		})
	},
}

func etagOf(data []byte) string { return `"` + sha256Of(data) + `"` }

func newMirror(t *testing.T, handler http.HandlerFunc) *HTTP {
	t.Helper()
	server := httptest.NewTLSServer(handler)
	t.Cleanup(func() { server.Client().CloseIdleConnections(); server.Close() })
	return NewHTTP(server.Client(), server.URL+"/")
}

// TestSource checks the contract of every kind of source. Package store tests the additional guarantees of stores.
func TestSource(t *testing.T) {
	for name, create := range sourceKinds {
		t.Run(name, func(t *testing.T) {
			storetest.RunReads(t, func(t *testing.T, files map[string][]byte) storetest.Objects { return create(t, files) })
		})
	}
}

func TestParseSource(t *testing.T) {
	for ref, want := range map[string]string{
		"s3://bucket":                 "s3://bucket",
		"s3://bucket/a/b/":            "s3://bucket/a/b",
		"https://mirror.example/x/":   "https://mirror.example/x",
		"http://127.0.0.1:8080/store": "http://127.0.0.1:8080/store",
		"dir:///srv/store/":           "dir:///srv/store",
		"http://mirror.example":       "",
		"s3:///key":                   "",
		"s3://bucket/a/../b":          "",
		"dir://relative/path":         "",
		"https://u:p@host/":           "",
		"https://host/?x=1":           "",
		"ftp://host":                  "",
		"/srv/store":                  "",
		"":                            "",
	} {
		src, err := ParseSource(ref, func(string) *s3.Client { return s3.New(s3.Options{}) }, http.DefaultClient)
		if (err != nil) != (want == "") || (err == nil && src.String() != want) {
			t.Errorf("ParseSource(%q) = %v, %v; want %q", ref, src, err, want)
		}
	}
}

// A node opens its store again for each publication, while other loops use the same client. The race detector judges this test.
func TestParseSourceLeavesTheClientAlone(t *testing.T) {
	shared := s3.New(s3.Options{})
	var opening sync.WaitGroup
	for range 4 {
		opening.Go(func() {
			if _, err := ParseSource("s3://bucket/prod", func(string) *s3.Client { return shared }, nil); err != nil {
				t.Error(err)
			}
		})
	}
	opening.Wait()
}

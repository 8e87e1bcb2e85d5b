package aws

import (
	"context"
	"errors"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	smithyhttp "github.com/aws/smithy-go/transport/http"
)

func TestUnreachableStoreIsSaidOnce(t *testing.T) {
	for want, answer := range map[string]func() error{
		"":                   func() error { return nil },
		"connection refused": func() error { return syscall.ECONNREFUSED },
		"no answer within":   func() error { time.Sleep(5 * time.Second); synctest.Wait(); return nil },
	} {
		synctest.Test(t, func(t *testing.T) {
			var said strings.Builder
			client := &storeContact{logger: slog.New(slog.NewTextHandler(&said, nil)),
				next: smithyhttp.ClientDoFunc(func(*http.Request) (*http.Response, error) { return &http.Response{Body: http.NoBody}, answer() })}
			for range 3 {
				response, _ := client.Do(httptest.NewRequest(http.MethodGet, "/", nil))
				response.Body.Close()
			}
			if got := said.String(); !strings.Contains(got, want) || strings.Count(got, "\n") != min(1, len(want)) {
				t.Errorf("got %q, want %q once", got, want)
			}
		})
	}
}

func TestAnImpatientCommandEndsWhenTheStoreKeepsFailing(t *testing.T) {
	for name, c := range map[string]struct {
		fails   func(path string, since time.Duration) bool
		givesUp bool
	}{
		"everything fails": {fails: func(string, time.Duration) bool { return true }, givesUp: true},
		"one object fails": {fails: func(path string, _ time.Duration) bool { return path == "/objects/a" }, givesUp: true},
		"a short outage":   {fails: func(_ string, since time.Duration) bool { return since < 10*time.Second }},
		"now and then":     {fails: func(_ string, since time.Duration) bool { return since%(4*time.Second) == 0 }},
	} {
		synctest.Test(t, func(t *testing.T) {
			var said strings.Builder
			start, ctx := time.Now(), Impatient(t.Context())
			client := &storeContact{logger: slog.New(slog.NewTextHandler(&said, nil)),
				next: smithyhttp.ClientDoFunc(func(r *http.Request) (*http.Response, error) {
					if c.fails(r.URL.Path, time.Since(start)) {
						return &http.Response{StatusCode: http.StatusServiceUnavailable, Status: "503", Body: http.NoBody}, nil
					}
					return &http.Response{StatusCode: http.StatusOK, Body: http.NoBody}, nil
				})}

			for ; time.Since(start) < 30*time.Second && ctx.Err() == nil; time.Sleep(2 * time.Second) {
				for _, path := range []string{"/manifest.json", "/objects/a"} {
					response, _ := client.Do(httptest.NewRequestWithContext(ctx, http.MethodGet, path, nil))
					response.Body.Close()
				}
			}
			if cause := context.Cause(ctx); errors.Is(cause, ErrGivenUp) != c.givesUp || !strings.Contains(said.String(), "503") {
				t.Errorf("%s: got %v after the warning %q, want to give up: %t", name, cause, &said, c.givesUp)
			}
		})
	}
}

package aws

import (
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
			client := &firstContact{logger: slog.New(slog.NewTextHandler(&said, nil)),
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

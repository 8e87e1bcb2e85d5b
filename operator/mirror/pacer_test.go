package mirror

import (
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/sync/errgroup"
	"golang.org/x/time/rate"
	"oras.land/oras-go/v2/registry/remote/errcode"
)

// limited answers 429 beyond its rate.
type limited struct{ *rate.Limiter }

func (l limited) RoundTrip(*http.Request) (*http.Response, error) {
	if l.Allow() {
		return &http.Response{StatusCode: http.StatusOK, Body: http.NoBody}, nil
	}
	return &http.Response{StatusCode: http.StatusTooManyRequests, Body: http.NoBody}, nil
}

func TestARegistrysRateIsKept(t *testing.T) {
	for name, c := range map[string]struct {
		limit   *rate.Limiter
		refused int64
		within  time.Duration
	}{
		"one a second":            {limit: rate.NewLimiter(1, 1), within: 110 * time.Second},
		"with a burst":            {limit: rate.NewLimiter(1, 5), within: 110 * time.Second},
		"ten a minute":            {limit: rate.NewLimiter(rate.Every(6*time.Second), 1), within: 11 * time.Minute},
		"ten, and then six hours": {limit: rate.NewLimiter(rate.Every(6*time.Hour), 10), refused: 90, within: 61 * time.Second},
	} {
		synctest.Test(t, func(t *testing.T) {
			p, start := &pacer{base: limited{c.limit}}, time.Now()
			var refused atomic.Int64
			var requests errgroup.Group
			requests.SetLimit(16)
			for range 100 {
				requests.Go(func() error {
					request := httptest.NewRequest(http.MethodGet, "https://registry/v2/a/manifests/1", nil)
					request.Body = nil
					response, _ := p.RoundTrip(request)
					if isThrottled(response) {
						refused.Add(1)
					}
					return response.Body.Close()
				})
			}
			if err := requests.Wait(); err != nil || refused.Load() != c.refused || time.Since(start) > c.within {
				t.Errorf("%s: got %d refused after %s, want %d within %s", name, refused.Load(), time.Since(start), c.refused, c.within)
			}
		})
	}
}

func TestOnlyAnAbsentImageIsOneToSkip(t *testing.T) {
	for status, passes := range map[int]bool{401: false, 404: false, 429: true, 503: true} {
		if got := mayPass(&errcode.ErrorResponse{StatusCode: status}); got != passes {
			t.Errorf("%d: got %t, want %t", status, got, passes)
		}
	}
}

package egress

import (
	"net/http"
	"net/http/httptest"
	"testing"
)

func TestLost(t *testing.T) {
	proxy := func(status int) Route {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(status) }))
		t.Cleanup(server.Close)
		return Route{Proxy: server.URL}
	}
	registry := []string{"http://registry.example/v2/"} // only the proxies get the request

	for _, c := range []struct {
		was, next int
		lost      bool
	}{
		{was: http.StatusUnauthorized, next: http.StatusUnauthorized},
		{was: http.StatusOK, next: http.StatusForbidden, lost: true},
		{was: http.StatusOK, next: http.StatusBadGateway, lost: true},
		{was: http.StatusForbidden, next: http.StatusForbidden},
	} {
		if err := Lost(t.Context(), registry, proxy(c.was), proxy(c.next)); (err != nil) != c.lost {
			t.Errorf("%d and then %d: got %v, want an error: %t", c.was, c.next, err, c.lost)
		}
	}
}

func TestLostRegistryWithItsOwnCA(t *testing.T) {
	was, _ := tunnel(t, http.StatusOK)
	for status, lost := range map[int]bool{http.StatusOK: false, http.StatusForbidden: true} {
		next, _ := tunnel(t, status)
		if err := Lost(t.Context(), []string{outside}, Route{Proxy: was}, Route{Proxy: next}); (err != nil) != lost {
			t.Errorf("the next proxy answers %d: got %v, want an error: %t", status, err, lost)
		}
	}
}

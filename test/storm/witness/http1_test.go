package witness

import (
	"crypto/tls"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"sync"
	"testing"

	"k8s.io/client-go/rest"
)

// oneObject is an API server with one object. It offers HTTP/2, and meets its second write with a fault.
type oneObject struct {
	fault   http.HandlerFunc
	applies bool // the second write takes effect

	mu        sync.Mutex
	object    []byte
	protocols []string // of the writes
}

func (s *oneObject) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	s.mu.Lock()
	defer s.mu.Unlock()
	w.Header().Set("Content-Type", "application/json")

	if r.Method == http.MethodPatch {
		s.protocols = append(s.protocols, r.Proto)
		body, _ := io.ReadAll(r.Body)
		faulty := len(s.protocols) == 2
		if !faulty || s.applies {
			s.object = body
		}
		if faulty {
			s.fault(w, r)
			return
		}
	}
	_, _ = w.Write(s.object)
}

func TestHTTP1WriterTellsACrossedRequestFromOtherFailures(t *testing.T) {
	hangUp := func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }
	unavailable := func(message string) http.HandlerFunc {
		return func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Retry-After", "1")
			w.WriteHeader(http.StatusServiceUnavailable)
			_, _ = io.WriteString(w, `{"apiVersion": "v1", "kind": "Status", "status": "Failure", "code": 503, "message": "`+message+`"}`)
		}
	}

	for name, c := range map[string]struct {
		server  *oneObject
		crossed bool
	}{
		"the connection ends before the write": {server: &oneObject{fault: hangUp}, crossed: true},
		"the connection ends after the write":  {server: &oneObject{fault: hangUp, applies: true}},
		"the server is about to close":         {server: &oneObject{fault: unavailable("apiserver is shutting down")}, crossed: true},
		"the server is not ready":              {server: &oneObject{fault: unavailable("storage is initializing")}},
	} {
		t.Run(name, func(t *testing.T) {
			server := httptest.NewUnstartedServer(c.server)
			server.EnableHTTP2, server.TLS = true, &tls.Config{NextProtos: []string{"h2", "http/1.1"}}
			server.StartTLS()
			defer server.Close()
			config := &rest.Config{Host: server.URL, TLSClientConfig: rest.TLSClientConfig{Insecure: true}}
			writer := HTTP1Writers(&Route{current: &seat{config: config, lasts: t.Context()}})[0]

			before, during, after := writer.Do(t.Context()), writer.Do(t.Context()), writer.Do(t.Context())
			if before != nil || during == nil || after != nil || errors.Is(during, errCrossed) != c.crossed {
				t.Errorf("got %v, %v, %v; want only the second write to fail, crossed: %t", before, during, after, c.crossed)
			}
			if want := []string{"HTTP/1.1", "HTTP/1.1", "HTTP/1.1"}; !slices.Equal(c.server.protocols, want) {
				t.Errorf("the server got the writes %q, want %q", c.server.protocols, want)
			}
		})
	}
}

func TestOneCrossedRequestForEachEndIsNoHarm(t *testing.T) {
	crossed := func(witness string, from, to int) Observation {
		return Observation{Witness: witness, Span: span(from, to), Error: "EOF", Timed: true, Crossed: true}
	}
	for name, c := range map[string]struct {
		seen []Observation
		harm int
	}{
		"two writers at one end":      {seen: []Observation{crossed("a", 10, 10), crossed("b", 10, 10)}},
		"one writer at two ends":      {seen: []Observation{crossed("a", 10, 10), crossed("a", 40, 40)}},
		"one writer twice at one end": {seen: []Observation{crossed("a", 10, 10), crossed("a", 12, 12)}, harm: 1},
		"the request hung first":      {seen: []Observation{crossed("a", 10, 15)}, harm: 1},
		"a slow write":                {seen: []Observation{{Span: span(10, 15), Timed: true}}, harm: 1},
	} {
		if harm, _ := (Testimony{Observations: c.seen}).Harm(span(0, 50)); len(harm) != c.harm {
			t.Errorf("%s: got %v, want %d complaints", name, harm, c.harm)
		}
	}
}

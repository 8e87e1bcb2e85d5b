package internet

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
)

// Effects lists the faults that a host can simulate.
var Effects = []string{
	"cut",    // ends a connection in the middle of a file
	"ranges", // answers a request for the rest of a file with its beginning
	"refuse", // answers 400 to a request for the rest of a file, as registries did
	"lie",    // serves other bytes of the same length
	"lack",   // answers 404
	"fail",   // answers 503
}

// fault applies one of the Effects to a host's responses.
type fault struct {
	effect string
	left   atomic.Int64 // number of responses still to affect
}

// Fault applies an effect to a host's next count responses.
func (i *Internet) Fault(host, effect string, count int64) error {
	if !slices.Contains(Effects, effect) {
		return fmt.Errorf("unknown effect %q: use one of %q", effect, Effects)
	}
	i.mu.Lock()
	defer i.mu.Unlock()
	i.faults[host] = &fault{effect: effect}
	i.faults[host].left.Store(count)
	return nil
}

// answer serves the request, with the effect if it applies. It never corrupts checksums or manifests, so clients can detect a bad file.
func (f *fault) answer(w http.ResponseWriter, r *http.Request, handler http.Handler) {
	small := r.Method != http.MethodGet || strings.Contains(r.URL.Path, "sha256") && !strings.Contains(r.URL.Path, "/blobs/") ||
		strings.Contains(r.URL.Path, "SHA256SUMS") || strings.Contains(r.URL.Path, "/manifests/")
	whole := r.Header.Get("Range") == ""
	applies := f != nil && map[string]bool{"cut": !small, "ranges": !small && !whole, "refuse": !small && !whole, "lie": !small, "lack": true, "fail": true}[f.effect]
	if !applies || f.left.Add(-1) < 0 {
		handler.ServeHTTP(w, r)
		return
	}
	switch f.effect {
	case "cut":
		handler.ServeHTTP(&cutting{ResponseWriter: w}, r)
	case "ranges":
		again := r.Clone(r.Context())
		again.Header.Del("Range")
		handler.ServeHTTP(&claiming{w, r.Header.Get("Range")}, again)
	case "refuse":
		http.Error(w, "no ranges today", http.StatusBadRequest)
	case "lie":
		handler.ServeHTTP(lying{w}, r)
	case "lack":
		http.NotFound(w, r)
	case "fail":
		http.Error(w, "try again", http.StatusServiceUnavailable)
	}
}

// cutting aborts the connection after the first few writes.
type cutting struct {
	http.ResponseWriter
	written int
}

func (c *cutting) Write(p []byte) (int, error) {
	if c.written > 0 || len(p) > 1000 {
		_, _ = c.ResponseWriter.Write(p[:len(p)/2])
		_ = http.NewResponseController(c.ResponseWriter).Flush()
		panic(http.ErrAbortHandler)
	}
	c.written += len(p)
	return c.ResponseWriter.Write(p)
}

// claiming labels the start of a file as the requested range.
type claiming struct {
	http.ResponseWriter
	asked string
}

func (c *claiming) WriteHeader(int) {
	length := c.Header().Get("Content-Length")
	c.Header().Set("Content-Range", strings.Replace(c.asked, "=", " ", 1)+length+"/"+length)
	c.ResponseWriter.WriteHeader(http.StatusPartialContent)
}

// lying inverts all bytes.
type lying struct{ http.ResponseWriter }

func (l lying) Write(p []byte) (int, error) {
	other := slices.Clone(p)
	for i := range other {
		other[i] = ^other[i]
	}
	return l.ResponseWriter.Write(other)
}

package store_test

import (
	"encoding/binary"
	"io"
	"net/http"
	"runtime"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"rekindle/agent/store/storetest"
)

// stamped is a reader of size bytes in which every 1 MiB block is different.
type stamped struct {
	size, at int64
	block    [1 << 20]byte
}

func (s *stamped) Read(p []byte) (int, error) {
	if s.at == s.size {
		return 0, io.EOF
	}
	within := s.at % int64(len(s.block))
	if within == 0 {
		binary.BigEndian.PutUint64(s.block[:], uint64(s.at))
	}
	n := copy(p[:min(int64(len(p)), s.size-s.at)], s.block[within:])
	s.at += int64(n)
	return n, nil
}

// A 300 MiB upload uses less than 40 MiB of memory and arrives intact.
func TestUploadHoldsLittleMemory(t *testing.T) {
	const size = 300 << 20
	var mu sync.Mutex
	parts := map[int][32]byte{}
	blobs := open(func(r *http.Request) (*http.Response, error) { // keeps digests only, so that the memory in use is the client's
		switch {
		case r.Method == http.MethodHead:
			return failWith(403, "Forbidden")(r) // the write's response must be enough
		case r.Method == http.MethodPost: // creates or completes the upload
			return respond(200, strings.NewReader(`<Result><UploadId>1</UploadId><ETag>"object"</ETag></Result>`))(r)
		}
		number, _ := strconv.Atoi(r.URL.Query().Get("partNumber"))
		digest := storetest.Digest(t, r.Body)
		mu.Lock()
		defer mu.Unlock()
		parts[number] = digest
		return respond(200, http.NoBody, "ETag", `"part"`)(r)
	})
	runtime.GC()
	var before runtime.MemStats
	runtime.ReadMemStats(&before)
	peak, stop := heapPeak()
	blob, err := blobs.Upload(t.Context(), "b", &stamped{size: size})
	stop()
	if err != nil || blob.Size != size || blob.Version == "" {
		t.Fatalf("%+v, %v", blob, err)
	}
	grown := int64(*peak) - int64(before.HeapAlloc)
	t.Logf("the heap grew by %d MiB", grown>>20)
	if grown > 40<<20 {
		t.Errorf("the heap grew by %d MiB", grown>>20)
	}
	again := &stamped{size: size}
	for n := 1; n <= len(parts); n++ {
		if parts[n] != storetest.Digest(t, io.LimitReader(again, 8<<20)) {
			t.Errorf("part %d is not what was sent", n)
		}
	}
	if again.at != size {
		t.Errorf("%d bytes arrived", again.at)
	}
}

// heapPeak samples the peak heap size until stop is called.
func heapPeak() (peak *uint64, stop func()) {
	peak = new(uint64)
	ended := make(chan struct{})
	var looks sync.WaitGroup
	looks.Go(func() {
		for {
			var now runtime.MemStats
			runtime.ReadMemStats(&now)
			*peak = max(*peak, now.HeapAlloc)
			select {
			case <-ended:
				return
			case <-time.After(5 * time.Millisecond):
			}
		}
	})
	return peak, func() { close(ended); looks.Wait() }
}

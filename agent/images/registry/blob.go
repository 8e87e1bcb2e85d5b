package registry

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"regexp"
	"strconv"
	"sync"
	"time"

	"rekindle/agent/assets"
)

// writeWithin is how long a client may take for one chunk. It holds buffers that other pulls wait for; containerd asks again.
const writeWithin = 30 * time.Second

// span is the bytes [from, to) of a blob.
type span struct {
	from, to int64
	partial  bool // the client has asked for it
}

var oneRange = regexp.MustCompile(`^bytes=(\d{0,18})-(\d{0,18})$`)

// spanOf reads a Range header. Like any server it may ignore one, and does so with several ranges.
func spanOf(header string, size int64) span {
	parts := oneRange.FindStringSubmatch(header)
	if parts == nil {
		return span{to: size}
	}

	first, _ := strconv.ParseInt(parts[1], 10, 64) // 0 if it is empty
	last, _ := strconv.ParseInt(parts[2], 10, 64)
	switch {
	case parts[1] == "":
		return span{from: max(0, size-last), to: size, partial: true}
	case parts[2] == "":
		return span{from: first, to: size, partial: true}
	}
	return span{from: first, to: min(last+1, size), partial: true}
}

func (h *Handler) serveBlob(w http.ResponseWriter, r *http.Request, repository, digest string) {
	from, o := h.find(r.Context(), repository, digest, false)
	if digest != "sha256:"+o.SHA256 || from == nil {
		refuse(w, http.StatusNotFound, "BLOB_UNKNOWN", "the store does not have this blob")
		return
	}
	want := spanOf(r.Header.Get("Range"), o.Size)
	if want.partial && want.from >= want.to {
		w.Header().Set("Content-Range", fmt.Sprintf("bytes */%d", o.Size))
		refuse(w, http.StatusRequestedRangeNotSatisfiable, "SIZE_INVALID", "the blob does not have this range")
		return
	}

	t := &transfer{buffers: h.buffers, from: from, object: o, want: want, w: w}
	if r.Method == http.MethodHead || o.Size == 0 {
		t.begin()
		return
	}
	switch err := t.run(r.Context()); {
	case err != nil && t.begun:
		h.warn(repository, err) // the body is shorter than announced, so the server closes the connection
	case err != nil:
		h.fail(w, repository, err)
	}
}

// transfer is one response with a blob. It reads several chunks at a time, and sends them in order.
type transfer struct {
	buffers *buffers
	from    *assets.Store
	object  assets.Object
	want    span
	w       http.ResponseWriter
	begun   bool // the header is sent
}

// chunk is a read in progress. data and err are set when done is closed.
type chunk struct {
	buffer, data []byte
	err          error
	done         chan struct{}
}

func (t *transfer) begin() {
	if t.begun {
		return
	}
	t.begun = true

	describe(t.w, t.object, "", t.want.to-t.want.from)
	t.w.Header().Set("Accept-Ranges", "bytes")
	if t.want.partial {
		t.w.Header().Set("Content-Range", fmt.Sprintf("bytes %d-%d/%d", t.want.from, t.want.to-1, t.object.Size))
		t.w.WriteHeader(http.StatusPartialContent)
	}
	_ = http.NewResponseController(t.w).Flush() // the next write fails too
}

// run holds the header back for a while, so that containerd asks the real registry for a blob that the store has lost.
func (t *transfer) run(ctx context.Context) (err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var reading sync.WaitGroup
	defer reading.Wait()
	ahead := make(chan *chunk, bufferCount)
	reading.Go(func() { t.readAhead(ctx, ahead, &reading) })

	late := time.After(headerWithin)
	for {
		c := await(ahead, late, t.begin)
		if c == nil {
			return cmp.Or(err, ctx.Err())
		}
		await(c.done, late, t.begin)
		if err == nil {
			err = t.send(c)
		}
		if err != nil {
			cancel()
		}
		t.buffers.put(c.buffer)
	}
}

// await receives from a channel, and calls onLate if late comes first.
func await[T any](from <-chan T, late <-chan time.Time, onLate func()) T {
	select {
	case value := <-from:
		return value
	case <-late:
		onLate()
		return <-from
	}
}

// readAhead starts a read whenever it gets a buffer. The next chunk to send thus always has one, and transfers cannot block each other.
func (t *transfer) readAhead(ctx context.Context, ahead chan<- *chunk, reading *sync.WaitGroup) {
	defer close(ahead)
	for offset := t.want.from / assets.ChunkSize * assets.ChunkSize; offset < t.want.to; offset += assets.ChunkSize {
		c := &chunk{done: make(chan struct{})}
		c.buffer, c.err = t.buffers.get(ctx)
		ahead <- c
		if c.err != nil {
			close(c.done)
			return
		}

		reading.Go(func() {
			defer close(c.done)
			c.data, c.err = t.from.ReadChunk(ctx, t.object, int(offset/assets.ChunkSize), c.buffer)
			if c.err == nil {
				c.data = c.data[max(0, t.want.from-offset):min(int64(len(c.data)), t.want.to-offset)]
			}
		})
	}
}

func (t *transfer) send(c *chunk) error {
	if c.err != nil {
		return c.err
	}

	t.begin()
	if err := http.NewResponseController(t.w).SetWriteDeadline(time.Now().Add(writeWithin)); err != nil {
		return err
	}
	_, err := t.w.Write(c.data)
	return err
}

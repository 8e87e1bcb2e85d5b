package registry

import (
	"context"
	"fmt"
	"sync"

	"golang.org/x/sys/unix"

	"rekindle/agent/assets"
)

// bufferCount is how many chunks all pulls together read at a time. Each costs 8 MiB, and adds one connection's speed, which S3 limits
// to about 90 MB/s.
const bufferCount = 6

// buffers lends out memory for chunks. It is mapped outside Go's heap, where it would let as much garbage pile up again, and returned
// to the kernel when no pull is left.
type buffers struct {
	slots chan struct{}

	mu   sync.Mutex
	idle [][]byte
}

func newBuffers() *buffers { return &buffers{slots: make(chan struct{}, bufferCount)} }

// get waits for a buffer. Callers are served in their order.
func (b *buffers) get(ctx context.Context) ([]byte, error) {
	select {
	case b.slots <- struct{}{}:
	case <-ctx.Done():
		return nil, ctx.Err()
	}

	b.mu.Lock()
	defer b.mu.Unlock()
	if last := len(b.idle) - 1; last >= 0 {
		buffer := b.idle[last]
		b.idle = b.idle[:last]
		return buffer, nil
	}
	buffer, err := unix.Mmap(-1, 0, assets.ChunkSize, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_PRIVATE|unix.MAP_ANON)
	if err != nil {
		<-b.slots
		return nil, fmt.Errorf("memory for a chunk: %w", err)
	}
	return buffer, nil
}

// put takes back the result of get, which may be nil. Nothing may use the buffer afterwards.
func (b *buffers) put(buffer []byte) {
	if buffer == nil {
		return
	}

	b.mu.Lock()
	defer b.mu.Unlock()
	b.idle = append(b.idle, buffer)
	<-b.slots
	if len(b.slots) > 0 {
		return
	}
	for _, idle := range b.idle {
		_ = unix.Munmap(idle) // it fails only for memory that is not mapped
	}
	b.idle = nil
}

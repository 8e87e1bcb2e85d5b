// Package heap makes Go's runtime give memory back that a process does not need.
//
// By default the heap grows to twice what is in use, and free pages are returned so slowly that large buffers, such as those of backups
// and deltas, leave four times as much resident. A fixed limit would have the collector run all the time once a job needs more, as a
// restore on many cores does. So the limit follows what is in use.
package heap

import (
	"os"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"sync"
)

const (
	// leastLimit is what the runtime may always hold. With less, the collector runs more often while backups run.
	leastLimit = 192 << 20
	// overhead is left for the runtime's own tables.
	overhead = 24 << 20
)

// Limit keeps the runtime's memory near one and a half times what is in use, or below 192 MiB, for the rest of the process. The limit
// is soft, so no allocation fails. GOMEMLIMIT replaces it.
func Limit() {
	if os.Getenv("GOMEMLIMIT") == "" {
		follow(struct{}{})
	}
}

// follow sets the limit, and has the next collection call it again.
func follow(struct{}) {
	samples := []metrics.Sample{{Name: "/gc/heap/live:bytes"}, {Name: "/memory/classes/heap/stacks:bytes"}}
	metrics.Read(samples)
	inUse := int64(samples[0].Value.Uint64() + samples[1].Value.Uint64())

	debug.SetMemoryLimit(max(leastLimit, inUse+inUse/2+overhead))
	runtime.AddCleanup(new(*byte), follow, struct{}{})
}

// ballast counts as live data, but its pages are never touched, so it takes no memory.
var ballast = sync.OnceValue(func() []byte { return make([]byte, 48<<20) })

// CollectLessOften lets a desk's command make 48 MiB more garbage between two collections. That saves a tenth of its time.
func CollectLessOften() { ballast() }

package assets

import "sync"

// Progress reports the progress of Publish, or of package mirror's downloads.
type Progress struct {
	Phase string // "hash", then "upload"; or "download"
	Done  int64  // bytes
	Total int64  // bytes
}

// StartPhase reports the start of a phase of total bytes, and returns a function that advances it. That function is safe for concurrent
// use, and its calls to report do not overlap. report may be nil.
func StartPhase(report func(Progress), name string, total int64) (advance func(bytes int64)) {
	var mu sync.Mutex
	now := Progress{Phase: name, Total: total}
	advance = func(bytes int64) {
		mu.Lock()
		defer mu.Unlock()
		if now.Done += bytes; report != nil {
			report(now)
		}
	}
	advance(0)
	return advance
}

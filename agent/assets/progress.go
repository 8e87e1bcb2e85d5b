package assets

import "sync"

// phases serialises progress updates from many goroutines into one callback. The returned function starts a phase of total bytes and
// returns a function that advances it.
func phases(report func(Progress)) func(name string, total int64) (advance func(bytes int64)) {
	var mu sync.Mutex
	return func(name string, total int64) func(int64) {
		now := Progress{Phase: name, Total: total}
		advance := func(bytes int64) {
			mu.Lock()
			defer mu.Unlock()
			if now.Done += bytes; report != nil {
				report(now)
			}
		}
		advance(0)
		return advance
	}
}

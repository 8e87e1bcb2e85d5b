package publications

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"
)

// witness writes to etcd and watches the nodes and the backups while a publication is tried.
type witness struct {
	stop    context.CancelFunc
	running sync.WaitGroup

	writes int
	gap    time.Duration   // the longest time that an acknowledged write was in no backup
	atOnce int             // the most nodes that had a turn together
	tried  map[string]bool // the nodes that had one
}

// watch starts a witness. Its results may be read after end.
func (c *cluster) watch() *witness {
	c.T.Helper()
	etcd := c.Etcd("main")
	client, err := etcd.Dial(c.Members("master")...)
	c.Must(err)
	lineage, err := etcd.Lineage(c.T.Context())
	c.Must(err)

	ctx, stop := context.WithCancel(c.T.Context())
	w := &witness{stop: stop, tried: map[string]bool{}}
	w.running.Go(func() {
		defer client.Close()
		unsaved := map[int64]time.Time{} // by revision
		for ; ctx.Err() == nil; time.Sleep(time.Second) {
			writing, cancel := context.WithTimeout(ctx, 2*time.Second)
			if answer, err := client.Put(writing, "/test/witness", "x"); err == nil {
				w.writes++
				unsaved[answer.Header.Revision] = time.Now()
			}
			cancel()
			if stored, err := etcd.Stored(ctx, lineage.Generation); err == nil {
				maps.DeleteFunc(unsaved, func(revision int64, _ time.Time) bool { return revision <= stored.Reaches })
			}
			if len(unsaved) > 0 {
				w.gap = max(w.gap, time.Since(unsaved[slices.Min(slices.Collect(maps.Keys(unsaved)))]))
			}
		}
	})
	w.running.Go(func() {
		for ; ctx.Err() == nil; time.Sleep(200 * time.Millisecond) {
			now := 0
			for _, n := range c.Nodes() {
				if inTurn(partOf(n)) {
					now++
					w.tried[n.ID] = true
				}
			}
			w.atOnce = max(w.atOnce, now)
		}
	})
	return w
}

func (w *witness) end() {
	w.stop()
	w.running.Wait()
}

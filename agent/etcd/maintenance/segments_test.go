package maintenance

import (
	"testing"
	"time"

	"rekindle/agent/etcd/etcdtest"
	"rekindle/agent/etcd/history"
)

func TestTheLeaderJoinsDeltas(t *testing.T) {
	w := newWorld(t, 1, etcdtest.Options{})
	c := rarely()
	c.Interval = 2 * time.Second
	w.start(w.cluster.Members[0], c)
	w.covered(w.put("perhaps in the snapshot"))

	written := w.put("in a delta")
	w.until("a segment with the write", func() bool {
		segments, err := history.Open(t.Context(), w.store, "main", nil)
		return err == nil && segments.End() >= written
	})
}

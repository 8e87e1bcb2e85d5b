package maintenance

import (
	"strings"
	"testing"
	"time"

	"rekindle/agent/etcd/backup"
	"rekindle/agent/etcd/etcdtest"
	"rekindle/internal/needs"
)

// A follower's node takes the scheduled backups, the leader's adds the deltas, and takes the backups too once the others are silent.
func TestAFollowerTakesTheBackups(t *testing.T) {
	needs.Time(t)
	w := newWorld(t, 3, etcdtest.Options{})
	c := rarely()
	c.Interval = 3 * time.Second
	for _, m := range w.cluster.Members {
		w.start(m, c)
	}
	newestIsBy := func(leader bool) func() bool {
		return func() bool {
			w.put("so that backups differ")
			latest := backup.Latest(w.complete(), 1)
			if latest == nil {
				return false
			}
			m, err := backup.ReadManifest(t.Context(), w.store, *latest)
			return err == nil && len(latest.Deltas) > 0 && (m.Member == w.cluster.Leader(t).Name) == leader
		}
	}

	w.until("a follower's backup with deltas", newestIsBy(false))
	for name, n := range w.nodes {
		if name != w.cluster.Leader(t).Name {
			n.stop()
		}
	}
	w.until("the leader's backup", newestIsBy(true))
	w.end()
}

func TestLacksRoom(t *testing.T) {
	const gib = 1 << 30
	for _, test := range []struct {
		size, free int64
		want       string
	}{
		{gib, 3 * gib, ""},
		{gib, 5 * gib / 2, "once the database grows"},
		{72 * gib / 10, 28 * gib / 10, "but a rescue or a rollback needs"}, // a volume that is 72 % full
		{1 << 20, 100 << 20, "but a rescue or a rollback needs"},
	} {
		if got := lacksRoom("/etcd", test.size, test.free); !strings.Contains(got, test.want) || (got == "") != (test.want == "") {
			t.Errorf("%d bytes with %d free: %q, want %q", test.size, test.free, got, test.want)
		}
	}
}

package etcd

import (
	"context"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"rekindle/agent/store"
	"rekindle/agent/store/storekey"
)

// copied is a second store with the contents that the first one had.
type copied struct {
	way
	objects map[string][]byte
}

func (c copied) Get(_ context.Context, key string) ([]byte, store.Version, error) {
	return c.objects[key], etag(c.objects[key]), nil
}

func (c copied) Put(_ context.Context, key string, data []byte, _ store.Version) (store.Version, error) {
	c.objects[key] = data
	return etag(data), nil
}

// Whatever has happened to the original since the copy was made, a master on the copy neither joins it nor starts a second cluster.
func TestCopiedStore(t *testing.T) {
	eachSeed(t, 30, func(t *testing.T, seed uint64) {
		simulate(t, seed, quiet, func(w *world) {
			w.lived(1+2*int(seed%2), time.Minute)
			var objects map[string][]byte
			w.locked(func() { objects = maps.Clone(w.objects) })
			before := etag(objects[storekey.Lineage(simCluster)])
			for range seed % 3 {
				w.locked(w.happens)
				w.pass(w.randomly(time.Second, 15*time.Minute))
			}

			a := w.hand()
			a.reconciler.Records, a.reconciler.Store = copied{way{a}, objects}, "s3://copy"
			ctx, cancel := context.WithTimeout(w.ctx, 10*time.Minute)
			defer cancel()
			err := a.apply(ctx)
			if err == nil || !strings.Contains(err.Error(), "is a copy") || etag(objects[storekey.Lineage(simCluster)]) != before {
				t.Errorf("seed %d: the master on the copy ends with %v, and the record %s", seed, err, objects[storekey.Lineage(simCluster)])
			}
		})
	})
}

// goBack puts an earlier version of the record into the store. The invariants that rest on the record do not hold from then on.
func (w *world) goBack() {
	data := w.versions[w.rng.IntN(len(w.versions))]
	w.objects[storekey.Lineage(simCluster)], w.changed, w.lenient = data, time.Now(), true
	w.record, _ = ParseLineage(data)
	w.tell("", "the record goes back to %s", brief(w.record))
}

// After the record has gone back to any earlier version, no cluster serves without what the backups have. Members that ran go on.
func TestOlderRecord(t *testing.T) {
	eachSeed(t, 100, func(t *testing.T, seed uint64) {
		simulate(t, seed, quiet, func(w *world) {
			w.lived(3, time.Minute)
			lose := func(n int) {
				for _, master := range w.masters()[:n] {
					master.terminate(false)
				}
			}
			for range 1 + seed%3 {
				w.locked(func() { w.want = 3; lose(1 + w.rng.IntN(3)) })
				w.pass(time.Minute)
				w.settles(time.Hour)
				w.pass(2 * time.Minute)
			}

			allLost := seed%2 == 0
			if allLost {
				w.locked(func() { w.want = 0; lose(3) })
				w.pass(time.Minute)
			}
			var running *cell
			var saved []*saved
			w.locked(func() {
				running, saved, w.want = w.truth(), slices.Clone(w.backups), 3
				w.goBack()
			})

			for range 40 {
				w.pass(30 * time.Second)
				w.locked(func() { w.servesAll(saved) })
			}
			w.locked(func() {
				if !allLost && w.leaderOf(running) == nil {
					w.fail("the running cluster has stopped")
				}
				if w.healed() != "" && allLost && !strings.Contains(w.masters()[0].stopped, "out of date") {
					w.fail("the masters neither heal the cluster nor say why")
				}
			})
		})
	})
}

// servesAll fails if a cluster with a leader lacks a write of these backups.
func (w *world) servesAll(backups []*saved) {
	for _, c := range w.cells {
		leader := w.leaderOf(c)
		if leader == nil {
			continue
		}
		holds := leader.volume.data.holds()
		for write := range backups[len(backups)-1].holds.writes {
			if !holds.writes[write] {
				w.fail("generation %d serves without the write %d, which a backup has", c.generation, write)
			}
		}
	}
}

// EC2 has forgotten the old masters. After a weekend the store's dates prove that they are not merely new; after minutes they do not.
func TestAfterAWeekend(t *testing.T) {
	for pause, wanted := range map[time.Duration][2]time.Duration{
		48 * time.Hour:   {absentFor, 30 * time.Second},
		15 * time.Minute: {missingFor, missingFor + time.Minute},
	} {
		simulate(t, 1, quiet, func(w *world) {
			w.lived(3, time.Minute)
			w.locked(func() {
				for _, n := range w.masters() {
					n.terminate(false)
				}
			})
			w.pass(15 * time.Minute)
			w.locked(func() { w.changed = w.changed.Add(15*time.Minute - pause) })

			a, start := w.hand(), time.Now()
			err := a.apply(w.ctx)
			if took := time.Since(start); err != nil || took < wanted[0] || took > wanted[1] {
				t.Errorf("after %s the first master starts in %s, want %s; error %v", pause, took, wanted, err)
			}
			w.locked(func() {
				if !strings.Contains(strings.Join(w.lines, "\n"), "counts as gone within 6 min") {
					t.Errorf("after %s the master does not say how long it waits", pause)
				}
			})
		})
	}
}

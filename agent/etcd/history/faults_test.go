package history

import (
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"rekindle/agent/etcd/delta"
	"rekindle/agent/store"
)

func TestABadSegmentIsReplacedOrNamed(t *testing.T) {
	for name, harm := range map[string]func(data []byte) []byte{
		"missing":       nil,
		"index flipped": func(data []byte) []byte { data[30] ^= 1; return data },
		"block flipped": func(data []byte) []byte { data[len(data)-40] ^= 1; return data },
		"truncated":     func(data []byte) []byte { return data[:len(data)-1] },
		"a stump":       func(data []byte) []byte { return data[:5] },
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t)
			first := w.snapshot(10)
			for base := int64(10); base < 40; base += 10 {
				w.deltas(first, base, base+10, strings.Repeat("v", blockSize/8)) // two blocks
				w.join()
			}
			path := filepath.Join(w.dir, w.open().route(20, 21, "")[0].key)
			data, err := os.ReadFile(path)
			w.check(errors.Join(err, os.Remove(path)))
			if harm != nil {
				w.check(os.WriteFile(path, harm(data), 0o600))
			}

			if keys, err := w.state(w.open(), 37); err != nil || len(keys) != 36 {
				t.Errorf("while the deltas last: %d keys, error %v; want 36", len(keys), err)
			}
			forward, backward := w.revisions(w.open(), false), w.revisions(w.open(), true)
			if slices.Reverse(backward); len(forward) != 30 || !slices.Equal(forward, backward) {
				t.Errorf("writes %v, and backward %v; want 11 to 40", forward, backward)
			}

			w.removeDeltas()
			if _, err := w.state(w.open(), 37); !errors.Is(err, ErrGap) || !strings.Contains(err.Error(), "between revision 20 (") {
				t.Errorf("after the segment: %v, want a gap after revision 20", err)
			}
			if keys, err := w.state(w.open(), 18); err != nil || len(keys) != 17 {
				t.Errorf("before the segment: %d keys, error %v; want 17", len(keys), err)
			}
		})
	}
}

func TestAnIndexBeyondTheLimitIsNotRead(t *testing.T) {
	_, err := piece{indexSize: maxRead + 1}.readIndex(t.Context(), nil)
	if !errors.Is(err, delta.ErrDamaged) || !strings.Contains(err.Error(), "the limit is 512 MiB") {
		t.Errorf("got %v, want damage that names the limit", err)
	}
}

// dying is a store whose client dies at a request. An upload may have arrived.
type dying struct {
	*store.Dir
	left chan struct{}
}

var errDead = errors.New("dead")

func (d dying) step() error {
	select {
	case d.left <- struct{}{}:
		return nil
	default:
		return errDead
	}
}

func (d dying) Open(ctx context.Context, key string, offset, length int64) (io.ReadCloser, error) {
	if err := d.step(); err != nil {
		return nil, err
	}
	return d.Dir.Open(ctx, key, offset, length)
}

func (d dying) Upload(ctx context.Context, key string, r io.Reader) (store.Blob, error) {
	if err := d.step(); err != nil {
		return store.Blob{}, err
	}
	blob, err := d.Dir.Upload(ctx, key, r)
	return blob, errors.Join(err, d.step())
}

func TestAMasterDiesAtEachRequestOfAJoin(t *testing.T) {
	for requests, died := 0, true; died; requests++ {
		w := newWorld(t)
		first, second := w.snapshot(10), w.snapshot(18)
		w.deltas(first, 10, 20, "v")
		w.deltas(first, 12, 17, "v") // of another leader
		w.deltas(second, 18, 28, "v")
		w.check(w.store.Remove(t.Context(), second.ManifestKey()))

		doomed, slow := w.open(), w.open()
		doomed.blobs = dying{w.store, make(chan struct{}, requests)}
		died = errors.Is(doomed.Join(t.Context(), 0), errDead)
		w.deltas(second, 28, 33, "v")
		w.join()
		w.check(slow.Join(t.Context(), 0)) // a former leader wakes up
		w.removeDeltas()

		keys, err := w.state(w.open(), 33)
		if writes := w.revisions(w.open(), false); err != nil || len(keys) != 32 || len(writes) != 23 {
			t.Fatalf("dead after %d requests: %d keys, writes %v, error %v; want 32 keys, and 11 to 33", requests, len(keys), writes, err)
		}
	}
}

func TestADamagedDeltaDoesNotStopTheJoin(t *testing.T) {
	w := newWorld(t)
	first := w.snapshot(10)
	w.deltas(first, 10, 25, "v")
	w.check(os.WriteFile(filepath.Join(w.dir, first.DeltaKey(15, 20)), []byte("damaged"), 0o600))
	w.join()
	w.removeDeltas()

	gaps, err := w.open().Gaps(t.Context(), 10, 25)
	if err != nil || len(gaps) != 1 || gaps[0].From.Revision != 15 || gaps[0].To.Revision != 20 {
		t.Errorf("gaps %v, error %v; want one from 15 to 20", gaps, err)
	}
}

func TestAnUnreadableDeltaDoesNotCostLaterBackups(t *testing.T) {
	w := newWorld(t)
	first, second := w.snapshot(10), w.snapshot(20)
	w.deltas(first, 10, 20, "v")
	w.deltas(second, 20, 30, "v")
	h := w.open()
	w.check(w.store.Remove(t.Context(), first.DeltaKey(15, 20)))

	err := h.Join(t.Context(), 0)
	if joined := w.open().joined; err == nil || joined[first.ID] != 15 || joined[second.ID] != 30 {
		t.Errorf("joined %v, error %v; want 15 and 30, and an error", joined, err)
	}
}

func TestTwoHistoriesAreNotMixed(t *testing.T) {
	w := newWorld(t)
	first, afterOldDisk := w.snapshot(10), w.snapshot(15)
	w.deltas(first, 10, 20, "lost")
	w.deltas(afterOldDisk, 15, 30, "other")
	w.join()
	w.check(w.store.Remove(t.Context(), afterOldDisk.ManifestKey()))

	if _, err := w.state(w.open(), 25); !errors.Is(err, errForked) {
		t.Errorf("got %v, want %v", err, errForked)
	}
}

func FuzzIndex(f *testing.F) {
	x := &index{base: 10, blocks: []block{{base: 10, last: 15, length: 99}}}
	x.add(madeUp(10, 15, "v"))
	body := x.marshal()
	for i := range body {
		f.Add(body[:i+1])
		f.Add(slices.Concat(body[:i], []byte{body[i] ^ 7}, body[i+1:]))
	}

	f.Fuzz(func(t *testing.T, body []byte) {
		x, err := unmarshal(body, 10, 15)
		if err != nil {
			return
		}
		for _, c := range x.changes(Query{Until: 99, Match: func(string) bool { return true }}) {
			if c.Revision <= 10 || c.Revision > 15 || c.Key == "" {
				t.Errorf("%s %q at revision %d", c.Kind, c.Key, c.Revision)
			}
		}
	})
}

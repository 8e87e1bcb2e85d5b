// Package ledger is the witness for tests of etcd itself, which have no API server or must look behind it. It writes numbered keys in
// order, so a restore shows exactly how many of the last writes it has lost.
package ledger

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"sync"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"rekindle/internal/sleep"
)

// Options describe a Writer. All are required.
type Options struct {
	Client *clientv3.Client
	Prefix string
	Pause  time.Duration // between two writes
	Limit  time.Duration // of one attempt; the next one writes the same key
}

// Entry is a write that etcd has acknowledged.
type Entry struct {
	Revision int64
	At       time.Time
}

// Writer writes keys until it is stopped. It is safe for concurrent use.
type Writer struct {
	Options
	began   time.Time
	stop    context.CancelFunc
	running sync.WaitGroup

	mu    sync.Mutex
	acked []Entry // by the key's number
}

// Start starts a writer, which also ends with ctx.
func Start(ctx context.Context, o Options) *Writer {
	w := &Writer{Options: o, began: time.Now()}
	ctx, w.stop = context.WithCancel(ctx)
	w.running.Go(func() {
		for number := 0; ctx.Err() == nil; _ = sleep.About(ctx, o.Pause) {
			if w.put(ctx, number) == nil {
				number++
			}
		}
	})
	return w
}

// Stop ends the writer, and waits for it.
func (w *Writer) Stop() {
	w.stop()
	w.running.Wait()
}

// Key returns the key that has a number as its value.
func (w *Writer) Key(number int) string { return fmt.Sprintf("%s%06d", w.Prefix, number) }

// LatestKey returns the key that every write changes too, for watches.
func (w *Writer) LatestKey() string { return w.Prefix + "latest" }

func (w *Writer) put(ctx context.Context, number int) error {
	ctx, cancel := context.WithTimeout(ctx, w.Limit)
	defer cancel()
	value := strconv.Itoa(number)
	answer, err := w.Client.Txn(ctx).Then(clientv3.OpPut(w.Key(number), value), clientv3.OpPut(w.LatestKey(), value)).Commit()
	if err != nil {
		return err
	}

	w.mu.Lock()
	defer w.mu.Unlock()
	w.acked = append(w.acked, Entry{Revision: answer.Header.Revision, At: time.Now()})
	return nil
}

// Follow gives the client other endpoints. It ignores an empty list.
func (w *Writer) Follow(endpoints []string) {
	if len(endpoints) > 0 && !slices.Equal(endpoints, w.Client.Endpoints()) {
		w.Client.SetEndpoints(endpoints...)
	}
}

// Acked returns the writes so far.
func (w *Writer) Acked() []Entry {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.Clone(w.acked)
}

// LongestGap returns the longest wait for an acknowledgement among those that have ended since a time.
func (w *Writer) LongestGap(since time.Time) (longest time.Duration) {
	last := w.began
	for _, e := range w.Acked() {
		if e.At.After(since) {
			longest = max(longest, e.At.Sub(last))
		}
		last = e.At
	}
	return longest
}

// Lost returns the acknowledged writes that etcd lacks. It fails if there is no write, or if etcd's revision has gone back.
func (w *Writer) Lost(ctx context.Context) (lost []Entry, err error) {
	acked := w.Acked()
	answer, err := w.Client.Get(ctx, w.Prefix, clientv3.WithPrefix())
	if err != nil {
		return nil, err
	}
	if len(acked) == 0 || answer.Header.Revision < acked[len(acked)-1].Revision {
		return nil, fmt.Errorf("etcd is at revision %d, after %d acknowledged writes", answer.Header.Revision, len(acked))
	}

	there := map[string]string{}
	for _, kv := range answer.Kvs {
		there[string(kv.Key)] = string(kv.Value)
	}
	for number, e := range acked {
		if there[w.Key(number)] != strconv.Itoa(number) {
			lost = append(lost, e)
		}
	}
	return lost, nil
}

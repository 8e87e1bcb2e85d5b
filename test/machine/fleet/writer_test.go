//go:build fleet

package fleet

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"rekindle/test/storm/witness/ledger"
)

const writeLimit = 2 * time.Second

// writer is the ledger of all scenarios.
type writer struct {
	*ledger.Writer
	forgiven []ledger.Entry // lost with all masters
	measured time.Time      // when pause was last called
}

func startWriter(ctx context.Context, client *clientv3.Client) *writer {
	return &writer{Writer: ledger.Start(ctx, ledger.Options{Client: client, Prefix: "/fleet/", Pause: 50 * time.Millisecond, Limit: writeLimit})}
}

// pause returns the longest gap between acks since it was last called.
func (w *writer) pause() time.Duration {
	defer func() { w.measured = time.Now() }()
	return w.LongestGap(w.measured)
}

// forgive stops expecting missing keys that were acknowledged in the interval [before-by, before), which delta backups may not cover. It
// returns their number.
func (w *writer) forgive(ctx context.Context, before time.Time, by time.Duration) (int, error) {
	lost, err := w.Lost(ctx)
	lost = slices.DeleteFunc(lost, func(e ledger.Entry) bool { return !e.At.Before(before) || before.Sub(e.At) > by })
	w.forgiven = append(w.forgiven, lost...)
	return len(lost), err
}

// check verifies that etcd has every acknowledged key and still accepts writes.
func (w *writer) check(ctx context.Context) (count int, err error) {
	lost, err := w.Lost(ctx)
	if err != nil {
		return 0, err
	}
	lost = slices.DeleteFunc(lost, func(e ledger.Entry) bool { return slices.Contains(w.forgiven, e) })
	if len(lost) > 0 {
		return 0, fmt.Errorf("%d keys were acknowledged and are not there, from revision %d on", len(lost), lost[0].Revision)
	}

	acked := w.Acked()
	if silence := time.Since(acked[len(acked)-1].At); silence > writeLimit {
		return 0, fmt.Errorf("nothing was acknowledged for %s", silence.Round(time.Second))
	}
	return len(acked) - len(w.forgiven), nil
}

func (w *writer) close() error {
	w.Stop()
	return w.Client.Close()
}

// thousands formats n with thousands separators.
func thousands(n int) string {
	text := strconv.Itoa(n)
	for i := len(text) - 3; i > 0; i -= 3 {
		text = text[:i] + "," + text[i:]
	}
	return text
}

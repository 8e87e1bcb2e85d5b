package witness

import (
	"context"
	"os"
	"time"
)

const (
	// hostEvery is the pause between two measurements of the host.
	hostEvery = 100 * time.Millisecond
	// stallFrom is the delay from which the host counts as stalled. A write waits for a processor or the disk about eight times in a row,
	// so such a host cannot keep LongestWrite.
	stallFrom = LongestWrite / 8
)

// measureHost records when the host is late to wake a sleeper, or to flush a byte to the disk that the machines share.
func (g *Group) measureHost(ctx context.Context) {
	file, err := os.CreateTemp("/var/tmp", "rekindle-witness-")
	if err != nil {
		return // then nothing is excused
	}
	defer file.Close()
	_ = os.Remove(file.Name())

	for due := time.Now(); ctx.Err() == nil; due = time.Now().Add(hostEvery) {
		time.Sleep(time.Until(due))
		if _, err := file.WriteAt([]byte{0}, 0); err != nil || file.Sync() != nil {
			return
		}
		if stall := (Span{due, time.Now()}); stall.Length() >= stallFrom {
			g.record(func(t *Testimony) { t.Stalls = append(t.Stalls, stall) })
		}
	}
}

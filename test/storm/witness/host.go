package witness

import (
	"context"
	"fmt"
	"os"
	"runtime"
	"time"
)

const (
	// hostEvery is the pause between two measurements of the host.
	hostEvery = 100 * time.Millisecond
	// stallFrom is the delay from which the host counts as stalled. A write waits for a processor or the disk about eight times in a row,
	// so such a host cannot keep LongestWrite.
	stallFrom = LongestWrite / 8
	// crowdFrom is how many threads may wait for each core, for twice that time. A thread in a machine waits longer than this process does.
	crowdFrom = 8
)

// measureHost records when the host is late to wake a sleeper, or to flush a byte to the disk that the machines share, and when its
// cores are crowded.
func (g *Group) measureHost(ctx context.Context) {
	file, err := os.CreateTemp("/var/tmp", "rekindle-witness-")
	if err != nil {
		return // then nothing is excused
	}
	defer file.Close()
	_ = os.Remove(file.Name())

	roomy := time.Now()
	for due := time.Now(); ctx.Err() == nil; due = time.Now().Add(hostEvery) {
		time.Sleep(time.Until(due))
		if _, err := file.WriteAt([]byte{0}, 0); err != nil || file.Sync() != nil {
			return
		}

		stall := Span{due, time.Now()}
		switch {
		case runnable() < crowdFrom*runtime.NumCPU():
			roomy = stall.To
		case stall.To.Sub(roomy) >= 2*stallFrom:
			stall.From, roomy = roomy, stall.To
		}
		if stall.Length() >= stallFrom {
			g.record(func(t *Testimony) { t.Stalls = append(t.Stalls, stall) })
		}
	}
}

// runnable returns how many threads run or wait for a core, or 0 if that is unknown.
func runnable() (count int) {
	var load float64
	text, _ := os.ReadFile("/proc/loadavg")
	_, _ = fmt.Sscanf(string(text), "%f %f %f %d/", &load, &load, &load, &count)
	return count
}

package storm

import (
	"slices"
	"testing"
	"time"

	"rekindle/test/storm/witness"
)

var epoch = time.Date(2027, 1, 1, 0, 0, 0, 0, time.UTC)

func between(from, to int) witness.Span {
	return witness.Span{From: epoch.Add(time.Duration(from) * time.Second), To: epoch.Add(time.Duration(to) * time.Second)}
}

// played returns a schedule's world, and its first front as if each event had taken its length.
func played(t *testing.T, schedule string) (world Traits, all []*Happening) {
	t.Helper()
	world, fronts, err := Parse(schedule)
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range fronts[0] {
		h := &Happening{Event: e, Span: witness.Span{From: epoch.Add(e.After), To: epoch.Add(e.After + e.Length)}}
		if kindOf(e).rollsBack {
			h.ReturnsTo = h.Span.From
		}
		all = append(all, h)
	}
	return world, all
}

func TestEachLossHasItsOwnPromise(t *testing.T) {
	const none = time.Hour
	for schedule, want := range map[string]time.Duration{ // the oldest write that may be lost
		"0s pause 0 1m\n30s terminate-all-masters 0 0s":                             20 * time.Second,
		"15s s3-trouble 0 1m\n30s terminate-all-masters 0 0s":                       5 * time.Second,
		"0s s3-trouble 0 10s\n100s terminate-all-masters 0 0s":                      90 * time.Second,
		"60s s3-trouble 0 10s\n20s kill-agent 0 10s\n100s terminate-master 0 0s":    10 * time.Second,
		"0s s3-trouble 0 1m\n30s masters-to-zero 0 0s":                              none,
		"20s kill-agent 1 1m\n30s masters-to-zero 0 0s":                             none,
		"world masters=1\n20s freeze-master 0 1m\n30s masters-to-zero 0 0s":         10 * time.Second,
		"20s freeze-master 0 1m\n25s kill-agent 1 1m\n30s masters-to-zero 0 0s":     10 * time.Second,
		"world hooks=none\n30s masters-to-zero 0 0s":                                20 * time.Second,
		"30s spot-master 0 2m":                                                      none,
		"20s s3-trouble 0 3m\n30s spot-master 0 2m":                                 10 * time.Second,
		"world masters=1 volume=on\n0s s3-trouble 0 1m\n30s terminate-master 0 0s":  none,
		"0s s3-trouble 0 1m\n30s rollback-to-time 0 10s":                            30 * time.Second,
		"0s s3-trouble 0 1m\n30s rollback-to-time 0 10s\n45s terminate-master 0 0s": 30 * time.Second,
		"20s clock-jump 0 1m\n30s rollback-to-time 0 10s":                           10 * time.Second,
	} {
		world, front := played(t, schedule)
		got := none
		for _, r := range world.losses(front, epoch.Add(time.Hour), 1) {
			got = min(got, r.Keeps.Sub(epoch))
		}
		if got != want || len(world.losses(front, epoch.Add(time.Hour), 0)) > 0 {
			t.Errorf("%q: a loss may begin after %s, want %s, and none without a new generation", schedule, got, want)
		}
	}
}

func TestRepeatedInterruptions(t *testing.T) {
	var seen witness.Testimony
	for at := range mostInterruptions + 1 {
		seen.Observations = append(seen.Observations, witness.Observation{Span: between(2*at, 2*at), Error: "refused"},
			witness.Observation{Span: between(2*at+1, 2*at+1)})
	}
	for schedule, broken := range map[string]bool{"0s publish-drawn 0 1m": true, "0s lossy-link 0 1m": false} {
		_, front := played(t, schedule)
		if err := checkInterruptions(seen, between(0, 60), front); (err != nil) != broken {
			t.Errorf("%s: got %v, want an error: %t", schedule, err, broken)
		}
	}

	seen.Observations = slices.Delete(seen.Observations, 0, 2)
	if err := checkInterruptions(seen, between(0, 60), nil); err != nil {
		t.Errorf("got %v at the limit, want none", err)
	}
}

func TestStatusHasToNameTheMaster(t *testing.T) {
	const table = "DOWN\n\nproblems      2 nodes report trouble\n\nmasters       INSTANCE\n              i-a ready\n"
	for _, c := range []struct {
		at     int
		said   string
		broken bool
	}{
		{at: 50, said: table},
		{at: 70, said: table, broken: true},
		{at: 70, said: table + "\nabsent        master i-b is silent\n", broken: true},
		{at: 70, said: table + "\nabsent        master i-b is silent\n              master i-a is silent\n"},
		{at: 130, said: table},
	} {
		seen := witness.Testimony{Observations: []witness.Observation{{Span: between(0, 200), Error: "timeout"}},
			Verdicts: []witness.Verdict{{At: between(c.at, c.at).From, Said: c.said}}}
		if err := checkBlame(seen, nil, []Outage{{Span: between(0, 120), Instance: "i-a"}}); (err != nil) != c.broken {
			t.Errorf("after %d s, %q: got %v, want an error: %t", c.at, c.said, err, c.broken)
		}
	}
}

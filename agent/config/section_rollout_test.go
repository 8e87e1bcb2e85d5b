package config

import (
	"testing"
	"time"
)

func TestWindow(t *testing.T) {
	monday := time.Date(2026, 12, 21, 0, 0, 0, 0, time.UTC)
	for _, c := range []struct {
		text   string
		open   []time.Duration // offsets from Monday 00:00
		closed []time.Duration
	}{
		{"", []time.Duration{0, 50 * time.Hour}, nil},
		{"02:00-05:00", []time.Duration{2 * time.Hour, 5*time.Hour - time.Minute, 26 * time.Hour}, []time.Duration{0, 5 * time.Hour}},
		{"22:30-01:00", []time.Duration{22*time.Hour + 30*time.Minute, 0}, []time.Duration{time.Hour, 22 * time.Hour}},
		{"Tue:02:00 - tue:05:00", []time.Duration{26 * time.Hour}, []time.Duration{2 * time.Hour, 29 * time.Hour}},
		{"sat:22:00-mon:04:00", []time.Duration{0, 6 * day, 5*day + 22*time.Hour}, []time.Duration{4 * time.Hour, 5 * day}},
	} {
		w, err := ParseWindow(c.text)
		if err != nil {
			t.Errorf("%q: %v", c.text, err)
			continue
		}
		for want, all := range map[bool][]time.Duration{true: c.open, false: c.closed} {
			for _, at := range all {
				if got := w.Open(monday.Add(at).In(time.FixedZone("", 3600))); got != want {
					t.Errorf("%q is open %v after Monday's midnight: %v", c.text, at, got)
				}
			}
		}
	}
	for _, text := range []string{"2:00-5:00", "sat:02:00-05:00", "24:00-25:00", "xyz:02:00-sat:05:00", "02:00-02:00", "Sat 02:00-05:00", "02:00"} {
		if w, err := ParseWindow(text); err == nil {
			t.Errorf("%q is taken for %v", text, w)
		}
	}
}

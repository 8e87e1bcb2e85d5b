package config

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// Rollout configures when running nodes apply a publication, and how many do so at once.
// See docs/explanations/rollouts.md.
type Rollout struct {
	// Mode says when nodes apply a publication: with `auto` in a rolling update, and with `restart` only when their agents
	// start.
	Mode string `yaml:"mode,omitempty" oneof:"auto restart"`
	// Window is when running nodes may apply a publication, in UTC: `02:00-05:00` every day, or `sat:22:00-sun:04:00` every
	// week. When absent, they may at any time.
	Window string `yaml:"window,omitempty"`
	// WavePercent is how many nodes may restart their kubelets at once, as a percentage of all Nodes, of each pool and of
	// each zone. One node always may, and masters restart one at a time. A higher value finishes a roll-out sooner, but lets
	// a bad change reach more nodes before it is noticed.
	WavePercent int `yaml:"wavePercent,omitempty" within:"1 100"`
	// Soak is how long the canary, the first node of its kind, must be healthy with a publication before the others take it.
	// A longer time keeps faults that show late to one node. A roll-out waits this long for the masters, and again for the
	// other nodes.
	Soak time.Duration `yaml:"soak,omitempty" within:"20s 24h"`
}

// Window is a daily or weekly period in which nodes may apply published changes. The zero value is always open.
type Window struct {
	from, to, period time.Duration // from and to count from midnight, or from Sunday 00:00 if weekly
}

const day = 24 * time.Hour

var (
	windowText = lazyRegexp(`^(?:([a-z]{3}):)?(\d\d:\d\d)-(?:([a-z]{3}):)?(\d\d:\d\d)$`)
	weekdays   = []string{"sun", "mon", "tue", "wed", "thu", "fri", "sat"}
)

// ParseWindow parses the formats of AWS maintenance windows: "02:00-05:00" and "sat:22:00-sun:04:00". Times are UTC.
func ParseWindow(text string) (w Window, err error) {
	text = strings.ToLower(strings.Join(strings.Fields(text), ""))
	if text == "" {
		return w, nil
	}
	found := windowText.FindStringSubmatch(text)
	if found == nil || (found[1] == "") != (found[3] == "") {
		return w, fmt.Errorf("%q is not a valid window", text)
	}
	w.period = day
	if found[1] != "" {
		w.period = 7 * day
	}
	for _, end := range []struct {
		at          *time.Duration
		day, minute string
	}{{&w.from, found[1], found[2]}, {&w.to, found[3], found[4]}} {
		clock, err := time.Parse("15:04", end.minute)
		if err != nil {
			return w, fmt.Errorf("%s is not a time of day", end.minute)
		}
		*end.at = time.Duration(clock.Hour())*time.Hour + time.Duration(clock.Minute())*time.Minute
		if end.day != "" {
			i := slices.Index(weekdays, end.day)
			if i < 0 {
				return w, fmt.Errorf("%q is not a day of the week", end.day)
			}
			*end.at += time.Duration(i) * day
		}
	}
	if w.from == w.to {
		return w, fmt.Errorf("%q ends when it begins", text)
	}
	return w, nil
}

// Open reports whether t is in the window.
func (w Window) Open(t time.Time) bool {
	if w.period == 0 {
		return true
	}
	t = t.UTC()
	at := time.Duration(t.Hour())*time.Hour + time.Duration(t.Minute())*time.Minute
	if w.period > day {
		at += time.Duration(t.Weekday()) * day
	}
	if w.from < w.to {
		return w.from <= at && at < w.to
	}
	return w.from <= at || at < w.to
}

func (v *validator) window() {
	if _, err := ParseWindow(v.config.Rollout.Window); err != nil {
		v.fail("rollout.window", err.Error(), "write times in UTC, 02:00-05:00 for every day or sat:22:00-sun:04:00 for every week")
	}
}

// RolloutAuto is the rollout.mode in which running nodes apply published changes.
const RolloutAuto = "auto"

// Open reports whether changes may be applied at t.
func (r Rollout) Open(t time.Time) bool {
	w, err := ParseWindow(r.Window)
	return err == nil && w.Open(t) // the configuration was checked
}

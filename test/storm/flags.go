package storm

import (
	"cmp"
	"errors"
	"flag"
	"fmt"
	"iter"
	"math"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"
)

// Released is the commit whose agent the event released-ami boots.
const Released = "2c209649"

// Flags are those of a test that runs a storm.
type Flags struct {
	Out string // gets the schedule, the page and the logs; empty if no storm is asked for

	seed     uint64
	length   time.Duration
	schedule string
	earlier  bool
}

// AddFlags registers the flags.
func AddFlags() *Flags {
	f := &Flags{}
	flag.StringVar(&f.Out, "storm", "", "run a storm, and leave its results in this absolute directory")
	flag.Uint64Var(&f.seed, "seed", 1, "the storm's seed")
	flag.DurationVar(&f.length, "for", 0, "no front begins after this time (default: 30m, or all of a schedule)")
	flag.StringVar(&f.schedule, "schedule", "", "replay this file instead of a seed")
	flag.BoolVar(&f.earlier, "earlier", false, "-binary is the agent of an earlier commit")
	return f
}

// fronts returns the schedule, and for how long to follow it.
func (f *Flags) fronts() (iter.Seq[Front], time.Duration, error) {
	if f.schedule == "" {
		return Generate(f.seed), cmp.Or(f.length, 30*time.Minute), nil
	}
	text, err := os.ReadFile(f.schedule)
	if err != nil {
		return nil, 0, err
	}

	fronts, err := Parse(string(text))
	if err == nil && len(fronts) == 0 {
		err = errors.New("it has no event")
	}
	if err != nil {
		return nil, 0, fmt.Errorf("%s: %w", f.schedule, err)
	}
	return slices.Values(fronts), cmp.Or(f.length, math.MaxInt64), nil
}

// MayHave reports whether the storm can get as far as an event of a kind, so that a world builds only what it needs.
func (f *Flags) MayHave(kind string) bool {
	fronts, left, err := f.fronts()
	if err != nil || f.Out == "" {
		return false // Run reports it
	}
	for front := range fronts {
		if left <= 0 || slices.ContainsFunc(front, func(e Event) bool { return e.Kind == kind }) {
			return left > 0
		}
		left -= front[len(front)-1].After + wholeFor
	}
	return false
}

// Run runs the storm, and fails the test for a broken promise.
func (f *Flags) Run(t *testing.T, w *World) {
	t.Helper()
	fronts, length, err := f.fronts()
	if err = errors.Join(err, os.RemoveAll(filepath.Join(f.Out, "logs")), os.MkdirAll(f.Out, 0o755)); err != nil {
		t.Fatal(err)
	}

	s := &storm{World: w, earlier: f.earlier, scratch: t.TempDir(), log: func(format string, args ...any) {
		fmt.Fprintf(t.Output(), time.Now().Format(time.TimeOnly)+" "+format+"\n", args...)
	}}
	s.report.Title = filepath.Base(f.Out)
	if err := s.blow(t.Context(), fronts, length); err != nil {
		t.Fatal(err)
	}

	page := filepath.Join(f.Out, "index.html")
	if err := errors.Join(s.report.writePage(page), os.WriteFile(filepath.Join(f.Out, "schedule.txt"), []byte(s.report.Schedule()), 0o644)); err != nil {
		t.Error(err)
	}
	s.log("%s\n%s", &s.report, page)
	if len(s.report.Findings) > 0 {
		t.Fail()
	}
}

package storm

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"iter"
	"maps"
	"math"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"
)

// Flags are those of a test that runs a storm.
type Flags struct {
	Out string // gets the schedule, the page and the logs; empty if no storm is asked for

	seed     uint64
	length   time.Duration
	schedule []Front
	replayed Traits // of the schedule
	chosen   Traits // they override the others
}

// AddFlags registers the flags.
func AddFlags() *Flags {
	f := &Flags{seed: 1}
	flag.StringVar(&f.Out, "storm", "", "run a storm, and leave its results in this absolute directory")
	addFlag("seed", "the storm's seed (default 1)", func(text string) (err error) {
		if f.seed, err = strconv.ParseUint(text, 10, 64); err != nil {
			return errors.New("write a number from 0 on")
		}
		return nil
	})
	addFlag("for", "no front begins after this time (default: 30m, or all of a schedule)", func(text string) (err error) {
		if f.length, err = time.ParseDuration(text); err != nil || f.length < 0 {
			return errors.New("write a time with its unit, such as 30m")
		}
		return nil
	})
	addFlag("schedule", "replay this file instead of a seed", f.readSchedule)
	addFlag("world", "traits that override those of the seed or the schedule, such as 'plain masters=1'", func(text string) (err error) {
		f.chosen, err = ParseTraits(strings.Fields(text))
		return err
	})
	return f
}

// Traits returns the storm's world, as far as the host can have it. room is as in World.
func (f *Flags) Traits(isReal bool, room int) Traits {
	all := f.replayed.complete()
	if f.schedule == nil {
		all = DrawTraits(f.seed)
	}
	maps.Copy(all, f.chosen)
	return all.possible(isReal, room)
}

// addFlag registers a flag whose error is not followed by the list of all flags of a test.
func addFlag(name, usage string, set func(string) error) {
	flag.Func(name, usage, func(text string) error {
		err := set(text)
		if err != nil {
			flag.CommandLine.Usage = func() {}
		}
		return err
	})
}

func (f *Flags) readSchedule(file string) error {
	if file == "" {
		return nil
	}
	text, err := os.ReadFile(file)
	if err != nil {
		return err
	}

	f.replayed, f.schedule, err = Parse(string(text))
	if err == nil && len(f.schedule) == 0 {
		return errors.New("it has no event")
	}
	return err
}

// fronts returns the schedule, and for how long to follow it.
func (f *Flags) fronts() (iter.Seq[Front], time.Duration) {
	if f.schedule == nil {
		return Generate(f.seed), cmp.Or(f.length, 30*time.Minute)
	}
	return slices.Values(f.schedule), cmp.Or(f.length, math.MaxInt64)
}

// MayHave reports whether the storm can get as far as an event of a kind, so that a world builds only what it needs.
func (f *Flags) MayHave(kind string) bool {
	if f.Out == "" {
		return false
	}
	fronts, left := f.fronts()
	for front := range fronts {
		if left <= 0 || slices.ContainsFunc(front, func(e Event) bool { return e.Kind == kind }) {
			return left > 0
		}
		left -= front[len(front)-1].After + wholeFor
	}
	return false
}

// Run runs the storm, and fails the test for a broken promise. After Ctrl-C it leaves its results too.
func (f *Flags) Run(t *testing.T, w *World) {
	t.Helper()
	if err := errors.Join(os.RemoveAll(filepath.Join(f.Out, "logs")), os.MkdirAll(f.Out, 0o755)); err != nil {
		t.Fatal(err)
	}

	ctx, stop := signal.NotifyContext(t.Context(), os.Interrupt, syscall.SIGTERM)
	context.AfterFunc(ctx, stop) // a second signal ends the process
	s := &storm{World: w, interrupted: ctx.Err, scratch: t.TempDir(), log: func(format string, args ...any) {
		fmt.Fprintf(t.Output(), time.Now().Format(time.TimeOnly)+" "+format+"\n", args...)
	}}
	s.traits = f.Traits(w.Real, w.Room)
	for name, value := range f.chosen {
		if !s.traits.Has(name, value) {
			s.log("WARNING: this world cannot have %s=%s, and has %s: see docs/dev/storm.md", name, value, s.traits[name])
		}
	}
	s.report.Title, s.report.Traits = filepath.Base(f.Out), s.traits
	fronts, length := f.fronts()
	if err := s.blow(ctx, fronts, length); err != nil {
		t.Fatal(err)
	}
	if ctx.Err() != nil {
		s.report.Title += ", interrupted"
		t.Error("interrupted: the last front and the history of writes are not judged")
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

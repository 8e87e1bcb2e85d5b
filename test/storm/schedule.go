package storm

import (
	"cmp"
	"fmt"
	"iter"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"time"
)

// Event is one line of a schedule.
type Event struct {
	After  time.Duration // from the start of its front
	Kind   string
	Pick   int           // chooses among nodes, zones or values
	Length time.Duration // of a fault or a pause
}

func (e Event) String() string {
	return fmt.Sprintf("%-5s %-24s %-2d %s", e.After, e.Kind, e.Pick, e.Length)
}

// Front is a group of events that may overlap.
type Front []Event

func (f Front) String() (text string) {
	for _, e := range f {
		text += e.String() + "\n"
	}
	return text
}

// Generate returns a seed's endless schedule. Every third front has only planned work. Kinds are dealt like cards, so each comes up
// before any comes again.
func Generate(seed uint64) iter.Seq[Front] {
	return func(yield func(Front) bool) {
		random := rand.New(rand.NewPCG(seed, 55))
		works, faults := deck(random, true), deck(random, false)
		for n := 1; ; n++ {
			names := []string{works()}
			if n%3 == 0 {
				names = append(names, works())
			} else {
				names = append(names, faults(), faults(), faults())
			}

			var front Front
			after := time.Duration(0)
			for _, i := range random.Perm(len(names)) {
				e := Event{After: after, Kind: names[i]}
				e.Pick, e.Length = random.IntN(cmp.Or(kindOf(e).picks, usualPicks)), seconds(random, 10, 75)
				front = append(front, e)
				after += seconds(random, 0, 20)
			}
			if !yield(front.withStuckLeader()) {
				return
			}
		}
	}
}

func seconds(random *rand.Rand, least, most int) time.Duration {
	return time.Duration(least+random.IntN(most-least+1)) * time.Second
}

// deck returns a function that deals the kinds of planned work, or all others.
func deck(random *rand.Rand, planned bool) func() string {
	var left []string
	return func() string {
		if len(left) == 0 {
			for _, k := range kinds() {
				if k.planned == planned && !k.undealt {
					left = append(left, slices.Repeat([]string{k.name}, max(k.cards, 1))...)
				}
			}
		}
		i := random.IntN(len(left))
		name := left[i]
		left = slices.Delete(left, i, i+1)
		return name
	}
}

// scheduleHeader explains a schedule's file.
const scheduleHeader = "# AFTER KIND PICK LENGTH. A blank line ends a front. Delete lines to cut the schedule down.\n"

// worldWord begins the line of a schedule that has its world's traits. Without that line, the world is the plain one.
const worldWord = "world"

// Parse reads a schedule's file.
func Parse(text string) (Traits, []Front, error) {
	world, fronts := Traits{}, []Front{nil}
	for i, line := range strings.Split(strings.TrimPrefix(text, "\ufeff"), "\n") {
		event, _, commented := strings.Cut(line, "#")
		words := strings.Fields(event)
		if len(words) == 0 {
			if !commented {
				fronts = append(fronts, nil)
			}
			continue
		}

		var err error
		if words[0] == worldWord {
			world, err = ParseTraits(words[1:])
		} else {
			var e Event
			e, err = parseEvent(words)
			fronts[len(fronts)-1] = append(fronts[len(fronts)-1], e)
		}
		if err != nil {
			return nil, nil, fmt.Errorf("line %d: %w", i+1, err)
		}
	}
	return world, slices.DeleteFunc(fronts, func(f Front) bool { return len(f) == 0 }), nil
}

func parseEvent(words []string) (e Event, err error) {
	if len(words) != 4 {
		return e, fmt.Errorf("%d words: write four, as in `5s freeze-master 1 30s`", len(words))
	}
	e.Kind = words[1]
	if kindOf(e).name == "" {
		return e, fmt.Errorf("there is no event %q: test/storm/kinds.go lists them", e.Kind)
	}
	if e.Pick, err = strconv.Atoi(words[2]); err != nil || e.Pick < 0 {
		return e, fmt.Errorf("the pick %q is not a number from 0 on", words[2])
	}
	if e.After, err = time.ParseDuration(words[0]); err == nil {
		e.Length, err = time.ParseDuration(words[3])
	}
	return e, err
}

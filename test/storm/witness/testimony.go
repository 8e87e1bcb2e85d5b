package witness

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
)

const (
	// LongestWrite is how long a request may take during planned work.
	LongestWrite = 2 * time.Second
	// endsApart is the least time between two ends of one client's connection. An API server serves for 15 s after it has left the Service,
	// and kube-proxy takes some of that to notice.
	endsApart = 5 * time.Second
	// admitWithin is how long a witness may suffer before the status must stop saying HEALTHY.
	admitWithin = 2 * time.Minute
	// podsFollow is how long a witness may still suffer once the nodes are ready: its pods start, and an attempt under way times out.
	podsFollow = visitLimit + 5*time.Second
	// clock is the format of times, which matches the machines' journals.
	clock = "15:04:05.000"
)

// Span is a period of time.
type Span struct{ From, To time.Time }

// Length returns its duration.
func (s Span) Length() time.Duration { return s.To.Sub(s.From) }

// Overlaps reports whether two spans share a moment.
func (s Span) Overlaps(other Span) bool { return !s.From.After(other.To) && !other.From.After(s.To) }

// Observation is one attempt of a witness.
type Observation struct {
	Span
	Witness string
	Error   string // empty if it succeeded
	Timed   bool   // see Check
	Crossed bool   // it failed without effect, because the server was closing its HTTP/1.1 connection
}

func (o Observation) String() string {
	return fmt.Sprintf("%s at %s, after %s: %s", o.Witness, o.From.Format(clock), o.Length().Round(time.Millisecond), o.Error)
}

// Verdict is one answer of `rekindle status STORE`.
type Verdict struct {
	At      time.Time
	Healthy bool
	Said    string
}

// Testimony is what a Group has seen. Its span begins when every witness has first succeeded.
type Testimony struct {
	Span
	Object       string        // the name of the writers' ConfigMap
	Observations []Observation // in the order of their ends
	History      []Operation
	Gaps         []Observation // where a watch has missed or repeated a write
	Verdicts     []Verdict
	Stalls       []Span // of the host
}

// Harm returns the attempts that began in a span and failed or, if they are requests of writers, took longer than LongestWrite.
// unjudged has the slow requests that the host's stalls explain. A stall excuses no failure. One crossed request for each end of a
// connection is the documented limit of HTTP/1.1.
func (t Testimony) Harm(during Span) (harm, unjudged []Observation) {
	begins := func(s Span) bool { return during.Overlaps(Span{s.From, s.From}) }
	var timed []Observation
	crossed := map[string]time.Time{} // by witness, the latest
	for _, o := range t.Observations {
		withinLimit := o.Crossed && o.From.Sub(crossed[o.Witness]) >= endsApart
		if o.Crossed {
			crossed[o.Witness] = o.From
		}

		if o.Error != "" && !withinLimit && begins(o.Span) {
			o.Error += t.busyBefore(o.To)
			harm = append(harm, o)
		} else if o.Timed {
			timed = append(timed, o)
		}
	}
	for _, op := range t.History {
		timed = append(timed, Observation{Span: op.Span, Witness: "a writer"})
	}

	for _, slow := range timed {
		slow.Error = "the request took too long"
		switch {
		case slow.Length() <= LongestWrite || !begins(slow.Span):
		case slow.Length()-t.stalled(slow.Span) <= LongestWrite:
			unjudged = append(unjudged, slow)
		default:
			harm = append(harm, slow)
		}
	}
	return harm, unjudged
}

// busyBefore returns a remark on the host's stalls before a failure, or "" if they were too short to make anything time out.
func (t Testimony) busyBefore(failure time.Time) string {
	busy := t.stalled(Span{failure.Add(-leaseDuration), failure})
	if busy < LongestWrite {
		return ""
	}
	return fmt.Sprintf(" (the host was too busy for %s of the last %s)", busy.Round(time.Second), leaseDuration)
}

// stalled returns for how much of a span the host was too busy.
func (t Testimony) stalled(rest Span) (total time.Duration) {
	for _, stall := range t.Stalls {
		if stall.Overlaps(rest) {
			total += min(stall.Length(), rest.Length(), stall.To.Sub(rest.From), rest.To.Sub(stall.From))
			rest.From = stall.To
		}
		if rest.Length() <= 0 {
			break
		}
	}
	return total
}

// Unharmed returns an error if a witness has noticed anything.
func (t Testimony) Unharmed() error {
	harm, _ := t.Harm(t.Span)
	return Complaint(harm)
}

// UnharmedBut returns an error if a witness has noticed anything outside some spans, unless the host was measured as too busy for most
// of a Lease's duration before the failure.
func (t Testimony) UnharmedBut(expected []Span) error {
	harm, _ := t.Harm(t.Span)
	return Complaint(slices.DeleteFunc(harm, func(o Observation) bool {
		return slices.ContainsFunc(expected, o.Overlaps) || t.stalled(Span{o.To.Add(-leaseDuration), o.To}) > leaseDuration/2
	}))
}

// Served returns an error if an attempt of the named witness has failed.
func (t Testimony) Served(name string) error {
	harm, _ := t.Harm(t.Span)
	return Complaint(slices.DeleteFunc(harm, func(o Observation) bool { return o.Witness != name }))
}

// listedEach is how many observations of one witness a complaint lists.
const listedEach = 3

// Complaint returns an error that lists each witness's first observations, or nil if there are none.
func Complaint(all []Observation) error {
	if len(all) == 0 {
		return nil
	}
	lines := []string{fmt.Sprintf("the witnesses have %d complaints:", len(all))}
	counts := map[string]int{}
	for _, o := range all {
		counts[o.Witness]++
		if counts[o.Witness] <= listedEach {
			lines = append(lines, "  "+o.String())
		}
	}
	return errors.New(strings.Join(lines, "\n"))
}

// Sufferings returns the periods in which all attempts of a witness failed, each with its first error.
func (t Testimony) Sufferings() (all []Observation) {
	open := map[string]int{} // by witness, the index in all
	for _, o := range t.Observations {
		i, suffers := open[o.Witness]
		switch {
		case o.Error == "" || o.From.Before(t.From):
			delete(open, o.Witness)
		case suffers:
			all[i].To = o.To
		default:
			open[o.Witness] = len(all)
			all = append(all, o)
		}
	}
	return all
}

// Admitted returns an error if the status said HEALTHY when a witness had suffered for two minutes, and did not recover next.
func (t Testimony) Admitted() error {
	for _, suffering := range t.Sufferings() {
		for _, v := range t.Verdicts {
			if v.Healthy && v.At.Sub(suffering.From) >= admitWithin && suffering.To.Sub(v.At) > podsFollow {
				return fmt.Errorf("the status said HEALTHY at %s, despite %s", v.At.Format(clock), suffering)
			}
		}
	}
	return nil
}

// String sums the testimony up in one line.
func (t Testimony) String() string {
	attempts, failed, crossed, writes, longest := 0, 0, 0, 0, time.Duration(0)
	for _, o := range t.Observations {
		if o.From.Before(t.From) {
			continue
		}
		attempts++
		if o.Error != "" {
			failed++
		}
		if o.Crossed {
			crossed++
		}
	}
	for _, op := range t.History {
		if op.isWrite() && !op.From.Before(t.From) {
			writes, longest = writes+1, max(longest, op.Length())
		}
	}

	text := fmt.Sprintf("%d attempts, %d failed; %d writes, the longest took %s", attempts, failed, writes, longest.Round(time.Millisecond))
	if crossed > 0 {
		text += fmt.Sprintf("; %d of the failed crossed the end of an HTTP/1.1 connection", crossed)
	}
	if _, unjudged := t.Harm(t.Span); len(unjudged) > 0 {
		text += fmt.Sprintf("; the host was too busy to judge %d slow requests", len(unjudged))
	}
	return text
}

// Unbroken returns an error if no write was acknowledged for longer than a limit, not counting the time in which the host was too busy.
func (t Testimony) Unbroken(limit time.Duration) error {
	var pauses []Observation
	last := t.From
	for _, op := range t.History {
		if !op.isWrite() || !op.Acknowledged || !op.To.After(last) {
			continue
		}
		if pause := (Span{last, op.To}); pause.Length()-t.stalled(pause) > limit {
			pauses = append(pauses, Observation{Span: pause, Witness: "all writers", Error: "no write succeeded"})
		}
		last = op.To
	}
	return Complaint(pauses)
}

// Beyond returns the acknowledged writes that a ConfigMap with that number lacks.
func (t Testimony) Beyond(number int) []Operation {
	return slices.DeleteFunc(slices.Clone(t.History), func(op Operation) bool { return !op.Acknowledged || op.Wrote.Number <= number })
}

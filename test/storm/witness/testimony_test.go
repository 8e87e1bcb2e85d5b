package witness

import (
	"testing"
	"time"
)

func second(n int) time.Time { return time.Unix(int64(1000+n), 0) }

func span(from, to int) Span { return Span{second(from), second(to)} }

func TestConsistent(t *testing.T) {
	one, two, three, otherTwo := Value{1, "a"}, Value{2, "b"}, Value{3, "c"}, Value{2, "x"}
	read := func(at int, v Value) Operation { return Operation{Span: span(at, at+1), Found: v, Acknowledged: true} }
	write := func(at int, was, v Value) Operation {
		return Operation{Span: span(at, at+1), Found: was, Wrote: v, Acknowledged: true}
	}
	unanswered := Operation{Span: span(10, 11), Found: two, Wrote: three}
	restore := func(keeps int) []Restore { return []Restore{{Span: span(10, 30), Keeps: second(keeps)}} }

	for name, c := range map[string]struct {
		then     []Operation
		restores []Restore
		want     bool
	}{
		"the last write stays":                  {then: []Operation{read(20, two)}, want: true},
		"a write is lost":                       {then: []Operation{read(20, one)}},
		"the cluster is empty":                  {then: []Operation{read(20, Value{})}, restores: restore(5)},
		"two writes replace one version":        {then: []Operation{write(6, one, otherTwo)}},
		"an unanswered write has no effect":     {then: []Operation{unanswered, read(20, two)}, want: true},
		"an unanswered write shows late":        {then: []Operation{unanswered, read(20, two), read(22, three)}, want: true},
		"an unanswered write shows and goes":    {then: []Operation{unanswered, read(20, three), read(22, two)}},
		"a restore loses a recent write":        {then: []Operation{read(20, one)}, restores: restore(5), want: true},
		"a restore loses an older write":        {then: []Operation{read(20, one)}, restores: restore(9)},
		"a write is lost after the restore":     {then: []Operation{read(40, two), read(42, one)}, restores: restore(5)},
		"the old cluster serves beside the new": {then: []Operation{read(20, one), read(22, two)}, restores: restore(5)},
	} {
		history := append([]Operation{read(0, Value{}), write(2, Value{}, one), read(4, one), write(6, one, two)}, c.then...)
		err := Testimony{Span: span(0, 50), History: history}.Consistent(c.restores...)
		if (err == nil) != c.want {
			t.Errorf("%s: got %v, want consistent: %t", name, err, c.want)
		}
	}
}

func TestBusyHostExcusesOnlySlowness(t *testing.T) {
	seen := Testimony{
		Observations: []Observation{{Span: span(10, 15), Error: "EOF"}},
		History:      []Operation{{Span: span(10, 15)}, {Span: span(20, 25)}, {Span: span(30, 31)}},
		Stalls:       []Span{span(11, 14), span(18, 21), span(24, 29)},
	}
	harm, unjudged := seen.Harm(span(0, 50))
	if len(harm) != 2 || len(unjudged) != 1 {
		t.Fatalf("got the harm %v and unjudged %v, want the failure and the second request, and the first", harm, unjudged)
	}
	if want := "EOF (the host was too busy for 3s of the last 15s)"; harm[0].Error != want {
		t.Errorf("got %q, want %q", harm[0].Error, want)
	}
}

func TestPauseOfWritesCountsWithoutTheHostsStalls(t *testing.T) {
	write := func(at int) Operation {
		return Operation{Span: span(at-1, at), Wrote: Value{at, "a"}, Acknowledged: true}
	}
	seen := Testimony{Span: span(0, 20), History: []Operation{write(2), write(10), write(12)}}
	for busy, want := range []bool{false, false, false, true} {
		seen.Stalls = []Span{span(4, 4+busy)}
		if err := seen.Unbroken(5 * time.Second); (err == nil) != want {
			t.Errorf("a pause of 8 s, of which the host was busy for %d: got %v, want accepted: %t", busy, err, want)
		}
	}
}

func TestStatusMustAdmitSuffering(t *testing.T) {
	seen := Testimony{Observations: []Observation{
		{Span: span(0, 90), Error: "Pending"}, {Span: span(95, 96), Witness: "another"}, {Span: span(100, 190), Error: "Pending"},
		{Span: span(200, 201)}, {Span: span(210, 300), Error: "Pending"},
	}}
	for at, want := range map[int]bool{100: true, 130: false, 170: false, 188: true, 250: true} {
		seen.Verdicts = []Verdict{{At: second(at), Healthy: true}, {At: second(150)}}
		if err := seen.Admitted(); (err == nil) != want {
			t.Errorf("HEALTHY after %d s: got %v, want accepted: %t", at, err, want)
		}
	}
}

func TestFailureNeedsAnExpectedSpanOrAMeasuredCause(t *testing.T) {
	for name, c := range map[string]struct {
		expected, stalls []Span
		excused          bool
	}{
		"without a cause":             {},
		"in an expected span":         {expected: []Span{span(18, 22)}, excused: true},
		"after an expected span":      {expected: []Span{span(10, 19)}},
		"on a host that is too busy":  {stalls: []Span{span(10, 21)}, excused: true},
		"on a host that stalled once": {stalls: []Span{span(17, 20)}},
	} {
		seen := Testimony{Span: span(0, 50), Observations: []Observation{{Span: span(20, 21), Error: "EOF"}}, Stalls: c.stalls}
		if err := seen.UnharmedBut(c.expected); (err == nil) != c.excused {
			t.Errorf("a failure %s: got %v, want excused: %t", name, err, c.excused)
		}
	}
}

package storm

import (
	"slices"
	"time"

	"rekindle/test/storm/witness"
)

const (
	// lostAtMost is how old a lost write may be. A delta is due every 2 s, and a new leader's agent takes a few seconds to resume them.
	lostAtMost = 10 * time.Second
	// catchUp is how long the store may stay behind after a fault.
	catchUp = time.Minute
)

// losses returns what a front's events may each have cost, if it has led to so many new generations.
func (t Traits) losses(events []*Happening, end time.Time, generations int) (all []witness.Restore) {
	events = slices.DeleteFunc(slices.Clone(events), func(h *Happening) bool { return h.LeftOut })
	for _, h := range events {
		keeps, loses := t.loss(h, events)
		if loses && !kindOf(h.Event).rollsBack {
			keeps = notBeforeRollbacks(keeps, h, events)
		}
		if loses {
			all = append(all, witness.Restore{Span: witness.Span{From: h.Span.From, To: end}, Keeps: keeps})
		}
	}
	return slices.Repeat(all, max(generations, 0))
}

// loss returns whether an event may cost writes, and from when.
func (t Traits) loss(h *Happening, front []*Happening) (time.Time, bool) {
	k := kindOf(h.Event)
	switch {
	case h.isExact(front):
		return h.ReturnsTo, true
	case k.rollsBack:
		return unstoredSince(h.Span, front, kind.delaysStoring).Add(-lostAtMost), true
	case t.Has("volume", "on"):
		return time.Time{}, false
	case k.destroys, k.ends && t.Has("hooks", "none"):
		return unstoredSince(h.Span, front, kind.delaysStoring).Add(-lostAtMost), true
	}

	// A master that ends in order waits for the store, unless EC2 has set a deadline. One that cannot act stores nothing.
	hinders := func(other kind) bool { return other.mutes || other.delays && k.deadline }
	ending := witness.Span{From: h.Span.From, To: h.Span.To.Add(catchUp)}
	hindered := slices.ContainsFunc(front, func(other *Happening) bool { return hinders(other.kind()) && other.lingers().Overlaps(ending) })
	if !k.ends || !hindered || t.othersStore(h, front) {
		return time.Time{}, false
	}
	return unstoredSince(ending, front, hinders).Add(-lostAtMost), true
}

// isExact reports whether the event is a rollback to a time on which its command and the witnesses agree.
func (h *Happening) isExact(front []*Happening) bool {
	return !h.ReturnsTo.IsZero() && !slices.ContainsFunc(front, func(other *Happening) bool { return other.Kind == "clock-jump" })
}

// notBeforeRollbacks moves the beginning of an event's loss to the time of each earlier rollback, which has found all older writes in
// the store. Otherwise the event would excuse what the rollback has lost.
func notBeforeRollbacks(keeps time.Time, h *Happening, front []*Happening) time.Time {
	for _, other := range front {
		if other.isExact(front) && other.Span.To.Before(h.Span.From) && other.ReturnsTo.After(keeps) {
			keeps = other.ReturnsTo
		}
	}
	return keeps
}

// othersStore reports whether only one of several masters is hindered while masters end in order. The others then store every write.
func (t Traits) othersStore(ending *Happening, front []*Happening) bool {
	others := slices.DeleteFunc(slices.Clone(front), func(h *Happening) bool { return h == ending || !h.kind().delaysStoring() && !h.kind().ends })
	return t.masters() >= 3 && len(others) == 1 && kindOf(others[0].Event).mutes
}

// unstoredSince returns the beginning of a span, or of the unbroken chain of faults that kept writes from the store before it.
func unstoredSince(span witness.Span, front []*Happening, hinders func(kind) bool) time.Time {
	for range front { // each pass finds at least one link
		for _, h := range front {
			if hinders(h.kind()) && h.Span.From.Before(span.From) && h.lingers().Overlaps(span) {
				span.From = h.Span.From
			}
		}
	}
	return span.From
}

// kind returns the event's kind, with what only this time is true of it.
func (h *Happening) kind() kind {
	k := kindOf(h.Event)
	k.mutes = k.mutes || h.Unstores
	return k
}

// lingers returns the time in which a fault may keep the store behind.
func (h *Happening) lingers() witness.Span {
	return witness.Span{From: h.Span.From, To: h.Span.To.Add(catchUp)}
}

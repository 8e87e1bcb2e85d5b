package witness

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/anishathalye/porcupine"
)

// Value is one version of the writers' ConfigMap. The zero Value is its absence.
type Value struct {
	Number int    // one more than that of the version that it replaces
	Nonce  string // tells apart the attempts to write that number
}

// Operation is a read, or a compare-and-swap.
type Operation struct {
	Span
	Found        Value // what a read returned, or what a write expects
	Wrote        Value // zero for a read
	Acknowledged bool  // otherwise a write may take effect at any later time, or never
}

func (op Operation) isWrite() bool { return op.Wrote != Value{} }

// result is the value after the operation.
func (op Operation) result() Value { return cmp.Or(op.Wrote, op.Found) }

// Restore allows the data to go back once, at some moment of its span.
type Restore struct {
	Span
	Keeps time.Time // writes that were acknowledged before it must survive
}

// register is the model's state.
type register struct {
	value    Value
	restored bool // it may have any value from floor on
	floor    int
}

// rewind is the model's input for a Restore: the lowest number that may come back.
type rewind int

var model = porcupine.Model{
	Init: func() any { return register{restored: true} }, // each part of a history begins with a read that settles it
	Step: func(state, input, _ any) (bool, any) {
		r := state.(register)
		if floor, ok := input.(rewind); ok {
			if r.restored {
				floor = min(floor, rewind(r.floor))
			}
			return true, register{value: r.value, restored: true, floor: int(floor)}
		}

		op := input.(Operation)
		return op.Found == r.value || r.restored && op.Found.Number >= r.floor, register{value: op.result()}
	},
}

// Consistent returns an error unless the history is linearizable but for the restores, and the watches have missed nothing.
func (t Testimony) Consistent(restores ...Restore) error {
	effective := effective(t.History)
	var all []porcupine.Operation
	add := func(s Span, input any) {
		all = append(all, porcupine.Operation{Input: input, Call: int64(s.From.Sub(t.From)), Return: int64(s.To.Sub(t.From))})
	}
	for _, op := range effective {
		add(op.Span, op)
	}
	for _, r := range restores {
		add(r.Span, rewind(numberAt(effective, r.Keeps)))
	}

	for _, part := range split(all) {
		if result := porcupine.CheckOperationsTimeout(model, part, time.Minute); result != porcupine.Ok {
			from, to := t.From.Add(time.Duration(part[0].Call)), t.From.Add(time.Duration(part[len(part)-1].Return))
			return fmt.Errorf("the history from %s to %s is not linearizable (%s): it begins with %+v, and ends with %+v",
				from.Format(clock), to.Format(clock), result, summary(part[0]), summary(part[len(part)-1]))
		}
	}
	return Complaint(t.Gaps)
}

func summary(op porcupine.Operation) string {
	if known, ok := op.Input.(Operation); ok {
		return fmt.Sprint("write ", known.result().Number)
	}
	return "a restore"
}

// effective decides the writes that were not acknowledged. One that a read has found took effect by the end of that read. Every write
// follows a read, so no other has had an effect that anybody saw.
func effective(history []Operation) (all []Operation) {
	found := map[Value]time.Time{}
	for _, op := range history {
		if first, ok := found[op.Found]; !op.isWrite() && (!ok || op.To.Before(first)) {
			found[op.Found] = op.To
		}
	}

	for _, op := range history {
		if !op.Acknowledged {
			op.To = found[op.Wrote]
		}
		if !op.To.IsZero() {
			all = append(all, op)
		}
	}
	return all
}

// numberAt returns a number that the ConfigMap had reached by a time: that of the last write to begin among those that had ended.
func numberAt(history []Operation, at time.Time) int {
	var last Operation
	for _, op := range history {
		if op.isWrite() && op.To.Before(at) && op.From.After(last.From) {
			last = op
		}
	}
	return last.Wrote.Number
}

// split cuts a history at each read that overlaps nothing else. That read ends one part and begins the next. porcupine needs memory in
// the square of a part's length, and a short part says where a fault is.
func split(all []porcupine.Operation) (parts [][]porcupine.Operation) {
	if len(all) == 0 {
		return nil
	}
	slices.SortFunc(all, func(a, b porcupine.Operation) int { return cmp.Compare(a.Call, b.Call) })

	first, busyUntil := 0, all[0].Return
	for i := 1; i < len(all)-1; i++ {
		op, ok := all[i].Input.(Operation)
		alone := busyUntil < all[i].Call && all[i].Return < all[i+1].Call
		if ok && !op.isWrite() && alone {
			parts, first = append(parts, all[first:i+1]), i
		}
		busyUntil = max(busyUntil, all[i].Return)
	}
	return append(parts, all[first:])
}

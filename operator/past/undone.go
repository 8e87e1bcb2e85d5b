package past

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"rekindle/agent/etcd/history"
	"rekindle/operator/objects"
)

// Undone counts the objects of one type that differ from how they were at a revision.
type Undone struct {
	Type                      string
	Created, Changed, Deleted int
}

// UndoneAfter returns what going back to a revision undoes, by type. The counts lack what happened in the gaps.
func (p *Past) UndoneAfter(ctx context.Context, revision int64) ([]Undone, []history.Gap, error) {
	type fate struct{ existed, exists bool }
	fates := map[objects.Ref]fate{}
	err := p.Changes(ctx, history.Query{After: revision, Until: p.History.End()}, Quiet(objects.Ref{}), func(r objects.Ref, c history.Change) bool {
		f, known := fates[r]
		f = fate{existed: f.existed || !known && c.Kind != history.Created, exists: c.Kind != history.Deleted}
		fates[r] = f
		if f == (fate{}) { // it came and went
			delete(fates, r)
		}
		return true
	})
	if err != nil {
		return nil, nil, err
	}

	counts := map[string]Undone{}
	for r, f := range fates {
		count := counts[r.Type]
		count.Type = r.Type
		switch {
		case !f.existed:
			count.Created++
		case f.exists:
			count.Changed++
		default:
			count.Deleted++
		}
		counts[r.Type] = count
	}

	gaps, err := p.History.Gaps(ctx, revision, p.History.End())
	return slices.SortedFunc(maps.Values(counts), func(a, b Undone) int { return cmp.Compare(a.Type, b.Type) }), gaps, err
}

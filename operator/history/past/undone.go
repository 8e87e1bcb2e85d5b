package past

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"

	"rekindle/agent/etcd/history"
	"rekindle/operator/history/objects"
)

// Undone counts the objects of one type that differ from how they were at a revision.
type Undone struct {
	Type                      string
	Created, Changed, Deleted int
}

// fate says whether an object that differs between two states is in each of them.
type fate struct{ existed, exists bool }

// UndoneAfter returns what going back to a revision undoes, by type. If it returns gaps, the counts lack what happened in those.
func (p *Past) UndoneAfter(ctx context.Context, revision int64) ([]Undone, []history.Gap, error) {
	fates, err := p.fatesByWrites(ctx, revision)
	if err != nil {
		return nil, nil, err
	}
	gaps, err := p.History.Gaps(ctx, revision, p.History.End())
	if len(gaps) > 0 {
		if exact, err := p.fatesByStates(ctx, revision); err == nil { // the newest state may be damaged, and need not be readable
			fates, gaps = exact, nil
		}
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

	return slices.SortedFunc(maps.Values(counts), func(a, b Undone) int { return cmp.Compare(a.Type, b.Type) }), gaps, err
}

func (p *Past) fatesByWrites(ctx context.Context, revision int64) (map[objects.Ref]fate, error) {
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
	return fates, err
}

// fatesByStates downloads both states. It also sees what a rollback has changed, which is no write.
func (p *Past) fatesByStates(ctx context.Context, revision int64) (map[objects.Ref]fate, error) {
	fates, newest := map[objects.Ref]fate{}, map[objects.Ref]int64{}
	err := p.Each(ctx, p.History.End(), func(s objects.Stored) { fates[s.Ref], newest[s.Ref] = fate{exists: true}, s.Revision })
	if err != nil {
		return nil, err
	}

	err = p.Each(ctx, revision, func(s objects.Stored) {
		fates[s.Ref] = fate{existed: true, exists: fates[s.Ref].exists}
		if newest[s.Ref] == s.Revision {
			delete(fates, s.Ref)
		}
	})
	maps.DeleteFunc(fates, func(r objects.Ref, _ fate) bool { return r.IsNoise() })
	return fates, errors.Join(err, p.Close())
}

package undelete

import (
	"cmp"
	"context"
	"fmt"

	"k8s.io/apimachinery/pkg/types"

	"rekindle/agent/etcd/history"
	"rekindle/operator/history/objects"
	"rekindle/operator/history/past"
)

// Deletion is an object's last deletion that the store has.
type Deletion struct {
	Began history.Point // finalizers can keep the object for long after that
	Again history.Point // its last write, if it has existed since
	UID   types.UID     // in that write, if it can be read
	Gaps  []history.Gap // they may hide a later one
}

// LastDeletion searches the whole history.
func LastDeletion(ctx context.Context, p *past.Past, object objects.Ref) (d Deletion, err error) {
	var ended int64
	var elsewhere string
	namesakes := objects.Ref{Type: object.Type, Name: object.Name}
	err = p.Changes(ctx, history.Query{Until: p.History.End(), Backward: true}, namesakes.Selects, func(r objects.Ref, c history.Change) bool {
		switch {
		case object.Selects(r) && c.Kind == history.Deleted:
			ended = c.Revision
		case object.Selects(r):
			d.Again = cmp.Or(d.Again, c.Point)
		case c.Kind == history.Deleted:
			elsewhere = cmp.Or(elsewhere, r.Namespace)
		}
		return ended == 0
	})
	if err != nil {
		return d, err
	}
	if ended == 0 {
		return d, neverDeleted(object, d.Again, elsewhere)
	}

	if d.Again.Revision > 0 {
		stored, _ := p.Get(ctx, d.Again.Revision, object) // a gap leaves the UID unknown
		if was := read(ctx, p, stored).Stored; was != nil {
			d.UID = was.GetUID()
		}
	}
	if d.Gaps, err = p.History.Gaps(ctx, ended, p.History.End()); err == nil {
		d.Began, err = beginning(ctx, p, object, ended)
	}
	return d, err
}

// outdated reports whether the root had a later life, whose end the store lacks.
func (f *Facts) outdated(root *Object) bool {
	replaced := root.Live != nil && f.Deletion.UID != "" && root.Live.GetUID() != f.Deletion.UID
	return replaced || f.Deletion.Again.Revision > 0 && f.decide(root).Action == Create
}

func neverDeleted(object objects.Ref, written history.Point, elsewhere string) error {
	lacks := fmt.Sprintf("the history has no deletion of %s/%s", object.Type, object.Name)
	switch {
	case elsewhere != "" && written.Revision == 0:
		return fmt.Errorf("%s in the namespace %s, but one in another: give -n %s", lacks, object.Namespace, elsewhere)
	case written.Revision > 0:
		return fmt.Errorf("%s, which was last written at %s: if it is Terminating or was deleted just now, wait; "+
			"if a rollback has removed it, give --at %d", lacks, written, written.Revision)
	}
	return fmt.Errorf("%s, and no other write: check its name with `rekindle history --deleted`, or wait if it was deleted just now", lacks)
}

// beginning returns the write that gave an object its deletion timestamp, or else the deletion itself.
func beginning(ctx context.Context, p *past.Past, object objects.Ref, revision int64) (history.Point, error) {
	for {
		stored, err := p.Get(ctx, revision-1, object)
		if err != nil {
			return history.Point{}, fmt.Errorf("before the deletion, for which --at can stand in: %w", err)
		}
		was, err := p.Keys.Open(ctx, stored)
		if err != nil {
			return history.Point{}, fmt.Errorf("%s: %w", stored.Ref, err)
		}
		if was.GetDeletionTimestamp() == nil {
			return p.History.Point(ctx, revision)
		}
		revision = stored.Revision
	}
}

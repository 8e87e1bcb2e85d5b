package assets

import (
	"cmp"
	"context"
	"errors"
	"strings"

	"golang.org/x/sync/errgroup"

	"rekindle/agent/store"
	"rekindle/agent/store/storekey"
)

// mastersOnlyPrefix is the part of a publication that only masters read. Add-ons often contain Secrets.
const mastersOnlyPrefix = "addons/"

// recentPublications is how many earlier publications count when the readers of an object are decided. Nodes may still boot them.
const recentPublications = 20

// readers says which objects only masters may read. Objects are stored by their digest, so the same one can be an add-on in one place
// or publication, and a minion's file in another.
type readers struct{ addon, other map[string]bool }

// readersOf collects the uses of objects in a new publication and in the recent ones.
func readersOf(ctx context.Context, target Target, objects []Object, before targetState) readers {
	r := readers{addon: map[string]bool{}, other: map[string]bool{}}
	r.add(objects)
	for m, n := before.parsed, 0; m != nil && n < recentPublications; n++ {
		r.add(m.Objects)
		if m.label.previous == "" || len(r.addon) == 0 {
			break
		}
		m, _, _ = readPublication(ctx, target, m.label.previous) // no node can boot one that cannot be read
	}
	return r
}

func (r readers) add(objects []Object) {
	for _, o := range objects {
		if strings.HasPrefix(o.Path, mastersOnlyPrefix) {
			r.addon[o.SHA256] = true
		} else {
			r.other[o.SHA256] = true
		}
	}
}

func (r readers) mastersOnly(digest string) bool { return r.addon[digest] && !r.other[digest] }

// mark sets the readers of every object that is or was an add-on. That also covers those that an earlier release published. It reports
// whether the store refused, which must not keep a publisher with an older policy from publishing.
func (r readers) mark(ctx context.Context, options PublishOptions) (refused bool, err error) {
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(cmp.Or(max(options.Parallel, 0), defaultUploads))
	for digest := range r.addon {
		group.Go(func() error {
			if err := options.Target.Restrict(ctx, storekey.Object(digest), r.mastersOnly(digest)); !errors.Is(err, store.ErrAbsent) {
				return err
			}
			return nil // an earlier publication's, and deleted
		})
	}

	if err = group.Wait(); errors.Is(err, store.ErrNoTags) {
		return true, nil
	}
	return false, err
}

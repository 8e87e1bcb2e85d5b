package addons

import (
	"errors"
	"fmt"
	"slices"
)

// storeUnreadable reports whether the store's files may be incomplete or outdated.
func (w Wanted) storeUnreadable() bool { return w.Partial != nil && !errors.Is(w.Partial, ErrNone) }

// whyStoreObjectsStay returns why this round prunes nothing that came from the store, or "" if it may
// prune. One broken file is enough, because any object may have moved into it.
func (r *round) whyStoreObjectsStay() string {
	if r.want.Partial != nil {
		return r.want.Partial.Error()
	}

	i := slices.IndexFunc(r.order, r.broken)
	if i < 0 {
		return ""
	}
	return fmt.Sprintf("nothing from the store is removed while %s has an error", r.order[i])
}

// skipReplacedBuiltins leaves out a built-in add-on that the store replaced in an earlier round, if this
// round cannot tell whether the store still does. The add-on would overwrite the store's objects.
func (r *round) skipReplacedBuiltins() {
	if !r.want.storeUnreadable() && !slices.ContainsFunc(r.order, r.broken) {
		return
	}

	for _, o := range slices.Clone(r.objects) {
		e, applied := r.inventory.entries[o.entry().identity()]
		replaced := applied && builtin(e.file) == "" && slices.Contains(servingKinds, o.GetKind())
		if o.builtin != "" && replaced {
			r.leaveOut(o.builtin, fmt.Sprintf("%s has %s", e.file, e))
		}
	}
}

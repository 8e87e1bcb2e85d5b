package addons

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"rekindle/agent/status"
)

// rolloutPatience is how long a workload may make no progress before old objects that wait for it
// cause a warning. It is the default progressDeadlineSeconds of a Deployment. More of it hides a stuck
// upgrade for longer, and less of it warns of a slow download.
const rolloutPatience = 10 * time.Minute

// successor is the part of a new version that the old objects wait for. It may be in any changed
// add-on, because files are renamed and split.
type successor struct {
	what    string // "" if nothing is awaited
	isStuck bool
}

// awaitedSuccessor returns the first changed object that is not applied, or not available.
func (r *round) awaitedSuccessor() successor {
	for _, o := range r.all {
		if r.isOutstanding(o) {
			what := o.File + " is applied"
			return successor{what: what, isStuck: r.isStopped(o.File) && r.sinceProgress(what) >= rolloutPatience}
		}
	}

	for _, o := range r.all {
		now := podsOf(o.applied)
		if r.inventory.upgrading[o.addon()] && !now.areRolledOut() {
			what := fmt.Sprintf("%s is available (%s)", o, now)
			return successor{what: what, isStuck: r.sinceProgress(what) >= rolloutPatience}
		}
	}
	return successor{}
}

// isOutstanding reports whether an object is part of a change that the round has not completed.
func (r *round) isOutstanding(o *object) bool {
	upgrading := r.inventory.upgrading[o.addon()]
	if r.isStopped(o.File) {
		return o.changed || upgrading
	}
	return r.waiting[o.File] || upgrading && r.result(o.File).Failed > 0
}

// sinceProgress returns how long ago a roll-out last reached a new state. A crashing pod only repeats
// its states, so it makes no progress.
func (rec *Reconciler) sinceProgress(state string) time.Duration {
	if !slices.Contains(rec.rolloutStates, state) {
		rec.rolloutStates, rec.progressed = append(rec.rolloutStates, state), time.Now()
	}
	return time.Since(rec.progressed)
}

// mustWait reports whether an old object has to stay for now. A webhook or a policy may be what keeps
// the new pods from starting, so it waits only for other webhooks and policies, which may replace it.
func (r *round) mustWait(e entry) bool {
	if !isAdmission(e.kind) {
		return r.successor.what != ""
	}
	return slices.ContainsFunc(r.all, func(o *object) bool {
		return isAdmission(o.GroupVersionKind()) && o.applied == nil && r.isOutstanding(o)
	})
}

// postpone records that an old object stays until its successor is there.
func (r *round) postpone(e entry) {
	r.postponed = true
	result, why := r.result(e.file), fmt.Sprintf("%s stays until %s", e, r.successor.what)

	if r.successor.isStuck {
		result.fail(fmt.Errorf("%s: %s, which has made no progress for %s: publish a correction, or, "+
			"if the old object is in the way, run `%s`", e.file, why, rolloutPatience, e.kubectl("delete")))
		return
	}

	result.notes = append(result.notes, why)
	if result.State != status.AddonFailed {
		result.State = status.AddonWaiting
	}
}

// endUpgrades forgets which add-ons have changed, once no old object waits for them. Of an add-on
// that the round has left as it is, that is unknown.
func (r *round) endUpgrades() {
	if r.postponed || r.whyStoreObjectsStay() != "" {
		return
	}

	r.rolloutStates = nil
	maps.DeleteFunc(r.inventory.upgrading, func(addon string, _ bool) bool {
		return !slices.ContainsFunc(r.all, func(o *object) bool {
			return o.addon() == addon && (r.isStopped(o.File) || r.waiting[o.File])
		})
	})
	r.inventory.forgetDigests(r.all)
}

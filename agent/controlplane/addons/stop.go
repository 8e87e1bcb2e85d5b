package addons

import (
	"path"
	"slices"
	"strings"

	"rekindle/agent/status"
)

// addonOf returns the add-on that a file belongs to: a built-in one's directory, or else the file or
// the directory directly under addons/.
func addonOf(file string) string {
	if builtin(file) != "" {
		return path.Dir(file)
	}

	name, _, _ := strings.Cut(strings.TrimPrefix(file, StoreDir+"/"), "/")
	return path.Join(StoreDir, name)
}

func (o *object) addon() string { return addonOf(o.File) }

// stop is why a round leaves an add-on as it is.
type stop struct {
	state string // of its files
	note  string
}

// isStopped reports whether the round leaves a file's add-on as it is.
func (r *round) isStopped(file string) bool {
	_, stopped := r.stops[addonOf(file)]
	return stopped
}

// stop leaves an add-on as it is for the rest of the round. An add-on that gives objects to it, or
// takes objects from it, is part of the same change and stops too.
func (r *round) stop(addon string, why stop) {
	if _, stopped := r.stops[addon]; stopped {
		return
	}
	r.stops[addon] = why

	for _, o := range r.all {
		if from, moves := r.origin(o); moves && (o.addon() == addon || from == addon) {
			r.stop(o.addon(), why)
			r.stop(from, why)
		}
	}
}

// origin returns the other add-on that had an object, if that no longer defines it.
func (r *round) origin(of *object) (addon string, moves bool) {
	e, known := r.inventory.find(of)
	if !known || addonOf(e.file) == of.addon() {
		return "", false
	}

	return addonOf(e.file), !slices.ContainsFunc(r.all, func(o *object) bool {
		return o.key == of.key && o.addon() == addonOf(e.file)
	})
}

// stopFailed stops the add-on of a file whose result has an error.
func (r *round) stopFailed(file string) {
	note := "not applied while " + file + " has an error"
	r.stop(addonOf(file), stop{state: status.AddonWaiting, note: note})
}

// dropStopped takes the objects of the stopped add-ons out of the round, and reports their files.
func (r *round) dropStopped() {
	r.objects = slices.DeleteFunc(r.objects, func(o *object) bool { return r.isStopped(o.File) })

	for _, file := range r.order {
		result, why := r.results[file], r.stops[addonOf(file)]
		if r.isStopped(file) && result.State == status.AddonApplied {
			result.State, result.notes = why.state, append(result.notes, why.note)
		}
	}
}

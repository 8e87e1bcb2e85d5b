package addons

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"rekindle/agent/kube"
	"rekindle/agent/status"
)

// A release is a file with Helm hooks. Its installation, each upgrade and its removal are a sequence of steps: hooks, the objects, more
// hooks. The inventory has the next step, so each one succeeds once, whichever master takes it.

// The actions, as Helm's events name them.
const (
	install = "install"
	upgrade = "upgrade"
	removal = "delete"
)

// finished is the next step of an action that is complete.
const finished = -1

// progress is how far a release is.
type progress struct {
	digest string // of the file's text
	action string
	run    string // differs for each action, so that an earlier one's Job does not count
	step   int
}

func newProgress(digest, action string) progress {
	return progress{digest: digest, action: action, run: strings.ToLower(rand.Text()[:10])}
}

// concerns reports whether this is the installation or the upgrade of the release's present text.
func (p progress) concerns(rel *release) bool { return p.digest == rel.digest && p.action != removal }

func (p progress) line(file string) string {
	return fmt.Sprintf("%s %s %s %d %s", p.digest, p.action, p.run, p.step, file)
}

func parseProgress(line string) (file string, p progress, ok bool) {
	parts := strings.SplitN(line, " ", 5)
	if len(parts) != 5 {
		return "", p, false
	}
	step, err := strconv.Atoi(parts[3])
	return parts[4], progress{digest: parts[0], action: parts[1], run: parts[2], step: step}, err == nil
}

// release is a file whose installation or upgrade is not complete.
type release struct {
	file   string
	digest string // of its text
	hooks  []*object
	gated  []*object // its objects that wait for the hooks
}

// step is one part of an action. It returns an error that wraps errRunning if it needs more time.
type step func(context.Context) error

var errRunning = errors.New("is still running")

// findReleases takes the hooks out of the round's objects, and with them the objects that must wait for hooks.
func (r *round) findReleases() (open []*release) {
	byFile := map[string]*release{}
	r.objects = slices.DeleteFunc(r.objects, func(o *object) bool {
		if o.builtin != "" || !o.Hook().Exists() {
			return false
		}
		if byFile[o.File] == nil {
			byFile[o.File] = &release{file: o.File}
		}
		byFile[o.File].hooks = append(byFile[o.File].hooks, o)
		r.noteHook(o)
		return true
	})
	r.forgetReleases(byFile)

	for _, f := range r.want.Files {
		rel := byFile[f.Name]
		if rel == nil {
			continue
		}
		rel.digest = fmt.Sprintf("%.8x", sha256.Sum256(f.Text))
		if now := r.inventory.releases[f.Name]; now.concerns(rel) && now.step == finished {
			continue
		}

		r.objects = slices.DeleteFunc(r.objects, func(o *object) bool {
			gated := o.File == f.Name && !o.isPrerequisite() // Helm, too, creates namespaces and CRDs before any hook
			if gated {
				rel.gated = append(rel.gated, o)
			}
			return gated
		})
		open = append(open, rel)
	}
	return open
}

// noteHook corrects the report and the inventory for a hook. Earlier releases applied hooks as ordinary objects. Those that Helm would
// have created stay; the others are pruned.
func (r *round) noteHook(o *object) {
	result := r.result(o.File)
	result.Objects--
	r.inventory.accept(o)
	if o.Hook().NeverRuns() {
		result.notes = append(result.notes, fmt.Sprintf("%s is not applied: it is a %s hook", o, strings.Join(o.Hook().Events, " and ")))
	}
	if e, known := r.inventory.find(o); known && o.Hook().RunsAt(install, upgrade) {
		delete(r.inventory.entries, e.identity())
	}
}

// forgetReleases drops the releases that must not be uninstalled later: a file that no longer has hooks, and one that is gone because
// its objects have moved to another.
func (r *round) forgetReleases(withHooks map[string]*release) {
	for _, o := range r.objects {
		if withHooks[o.File] == nil {
			delete(r.inventory.releases, o.File)
		}
		if e, known := r.inventory.find(o); known && e.file != o.File && withHooks[e.file] == nil {
			delete(r.inventory.releases, e.file)
		}
	}
}

// begin chooses the action for a release whose text has changed. Install hooks may create passwords, so they never run over objects
// that exist, whoever has applied them.
func (r *round) begin(ctx context.Context, rel *release) error {
	was, known := r.inventory.releases[rel.file]
	installing := known && was.action == install && was.step != finished
	exists, err := r.exists(ctx, rel.gated)
	if err != nil {
		return fmt.Errorf("looking for its objects: %w", err)
	}

	next := newProgress(rel.digest, install)
	switch {
	case exists && installing: // only the hooks after the objects are left
		next.step = len(r.hookSteps(rel.hooks, "pre-"+install, next))
	case exists, len(rel.gated) == 0 && known && !installing:
		next.action = upgrade
	}
	r.inventory.releases[rel.file] = next
	return nil
}

// exists reports whether one of the objects is in the inventory or in the cluster.
func (r *round) exists(ctx context.Context, all []*object) (bool, error) {
	for _, o := range all {
		if _, applied := r.inventory.find(o); applied {
			return true, nil
		}
		live, err := r.liveObject(ctx, o)
		if live != nil || err != nil && !errors.Is(err, kube.ErrNoKind) {
			return live != nil, err
		}
	}
	return false, nil
}

// advance takes the next steps of an installation or an upgrade. Unless they reach the release's objects, those stay as they are.
func (r *round) advance(ctx context.Context, rel *release) error {
	applied := false
	apply := func(ctx context.Context) error {
		applied = true
		return r.apply(ctx, rel.gated)
	}
	if err := r.runAction(ctx, rel, apply); err != nil || applied {
		return err
	}

	r.waiting[rel.file] = true
	for _, o := range rel.gated {
		r.retain(o)
	}
	return nil
}

func (r *round) runAction(ctx context.Context, rel *release, apply step) error {
	if !r.inventory.releases[rel.file].concerns(rel) {
		if err := r.begin(ctx, rel); err != nil {
			return r.noteStop(ctx, rel.file, err)
		}
	}
	now := r.inventory.releases[rel.file]
	before, after := r.hookSteps(rel.hooks, "pre-"+now.action, now), r.hookSteps(rel.hooks, "post-"+now.action, now)
	if now.step > len(before) { // they were applied in an earlier round, and may have drifted
		if err := apply(ctx); err != nil {
			return err
		}
	}

	applyObjects := func(ctx context.Context) error {
		if !r.reviewAfterHooks(ctx, rel) {
			return errReported
		}
		if err := r.saveDeleteHooks(ctx, rel); err != nil {
			return err
		}
		if err := apply(ctx); err != nil || r.result(rel.file).Failed == 0 {
			return err
		}
		return errReported
	}
	return r.takeSteps(ctx, rel.file, slices.Concat(before, []step{applyObjects}, after))
}

// errReported ends an action's round after failures that the report already has.
var errReported = errors.New("some objects were not applied")

// takeSteps goes on with an action until a step fails or needs more time. It returns an error only if the round must end.
func (r *round) takeSteps(ctx context.Context, file string, steps []step) error {
	for now := r.inventory.releases[file]; now.step != finished; {
		if now.step < len(steps) {
			if err := r.inventory.save(ctx); err != nil {
				return err
			}
			if err := steps[now.step](ctx); err != nil {
				return r.noteStop(ctx, file, err)
			}
		}

		now.step++
		if now.step >= len(steps) {
			now.step = finished
		}
		r.inventory.releases[file] = now
	}
	return r.inventory.save(ctx)
}

// noteStop reports why an action cannot go on.
func (r *round) noteStop(ctx context.Context, file string, err error) error {
	result := r.result(file)
	switch {
	case ctx.Err() != nil, errors.Is(err, errOvertaken):
		return err
	case errors.Is(err, errRunning):
		result.notes = append(result.notes, err.Error())
		if result.State != status.AddonFailed {
			result.State = status.AddonWaiting
		}
	case !errors.Is(err, errReported):
		result.fail(fmt.Errorf("%s: %w", file, err))
	}
	return nil
}

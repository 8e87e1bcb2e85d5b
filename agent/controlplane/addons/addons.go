package addons

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"path"
	"slices"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"rekindle/agent/controlplane/addons/objects"
	"rekindle/agent/kube"
	"rekindle/agent/status"
	"rekindle/internal/sleep"
)

// Manager is the agent's field manager for server-side apply.
const Manager = "rekindle"

// Keep is the annotation that exempts an object from pruning.
const Keep = "rekindle/keep"

// Builtin is the directory on masters where roles write the built-in add-ons, one directory each.
const Builtin = "/etc/rekindle/addons"

// StoreDir is the directory of the add-ons in a store.
const StoreDir = "addons"

// Rendered is the name under which the objects of a chart or a kustomization are published, in its directory.
const Rendered = "rendered.yaml"

// File is a manifest file. Its name starts with "addons/" if it comes from the store, or with Builtin if it is built in.
type File struct {
	Name string
	Text []byte
	Err  error // why Text is missing; the round then prunes nothing that came from the store
}

// builtin returns the name of the built-in add-on (the directory) that a file belongs to, or "" for a file from the store.
func builtin(file string) string {
	if !strings.HasPrefix(file, Builtin+"/") {
		return ""
	}
	return path.Base(path.Dir(file))
}

// Wanted is the desired set of add-ons.
type Wanted struct {
	Files []File // in the order in which they are applied
	// Partial is the reason why Files may be incomplete or outdated. If it is set, no object from the store is pruned. Unless it is
	// ErrNone, no file from the store is applied either.
	Partial error
	// MovedIn reports whether the cluster came from another tool, so that all files are meant for it. It may be nil.
	MovedIn func(context.Context) (bool, error)
}

// ErrNone is the value of Wanted.Partial when the store has no add-ons. It prevents pruning all of them at once: a directory without
// add-ons is more often published by mistake than on purpose.
var ErrNone = errors.New("the store has nothing below addons/ any more: to remove all, publish an empty file there, such as addons/none.yaml")

// Reconciler applies and prunes add-ons. It is not safe for concurrent use.
type Reconciler struct {
	client *kube.Client
	logger *slog.Logger
	kinds  map[schema.GroupVersionKind]kind // API discovery cache

	policies policies

	rolloutStates []string  // the states of the workloads that old objects have waited for
	progressed    time.Time // when the last of them was first seen
}

// New returns a Reconciler. The client needs administrator permissions.
func New(client *kube.Client, logger *slog.Logger) *Reconciler {
	return &Reconciler{client: client, logger: logger, kinds: map[schema.GroupVersionKind]kind{},
		policies: policies{versions: map[identity]string{}}}
}

// maxRestarts bounds how often a round starts again after it has changed a webhook or a policy. An
// error names only the first one that is in the way.
const maxRestarts = 3

// Round applies want once and returns the status of every file. An error means that the round could not start, or that another master
// took over.
func (rec *Reconciler) Round(ctx context.Context, want Wanted) ([]status.Addon, error) {
	for restarts := 0; ; restarts++ {
		report, err := rec.attempt(ctx, want)
		if !errors.Is(err, errUnblocked) || restarts == maxRestarts {
			return report, err
		}
		if err := sleep.For(ctx, policyDelay); err != nil {
			return nil, err
		}
	}
}

// attempt runs a round, and then clears away the webhooks and policies that its errors name.
func (rec *Reconciler) attempt(ctx context.Context, want Wanted) ([]status.Addon, error) {
	r, err := rec.begin(ctx, want)
	if err != nil {
		return nil, err
	}

	err = r.run(ctx)
	if errors.Is(err, errUnblocked) {
		return nil, err
	}
	if err != nil && r.wroteAdmission && isByAdmission(err) { // the API server may not have noticed yet
		return nil, fmt.Errorf("%w: %w", errUnblocked, err)
	}
	if err != nil {
		return nil, cmp.Or(r.unblock(ctx, err), err)
	}

	var failures []error
	for _, file := range r.order {
		failures = append(failures, r.results[file].errs...)
	}
	if err := r.unblock(ctx, errors.Join(failures...)); err != nil {
		return nil, err
	}
	return r.report(), nil
}

// begin reads the inventory, the files and the cluster. It writes nothing.
func (rec *Reconciler) begin(ctx context.Context, want Wanted) (r *round, err error) {
	r = &round{Reconciler: rec, want: want, placed: map[identity]*object{}, results: map[string]*result{},
		defined: map[string]bool{}, waiting: map[string]bool{}, stops: map[string]stop{}, down: map[string]bool{}}
	if r.inventory, err = loadInventory(ctx, rec.client); err != nil {
		return nil, err
	}
	if err := r.hold(ctx); err != nil {
		return nil, err
	}

	r.read()
	if err := r.skipProvidedBuiltins(ctx); err != nil {
		return nil, err
	}
	r.skipReplacedBuiltins()
	r.all = slices.Clone(r.objects)
	return r, r.observe(ctx)
}

// run takes the steps that doc.go describes.
func (r *round) run(ctx context.Context) error {
	r.cancelRemovals(ctx)
	for _, file := range r.order {
		if r.broken(file) {
			r.stopFailed(file)
		}
	}
	if err := r.review(ctx); err != nil {
		return err
	}
	r.dropStopped()

	releases := r.findReleases()
	if err := r.apply(ctx, r.objects); err != nil {
		return err
	}
	for _, rel := range releases {
		if err := r.advance(ctx, rel); err != nil {
			return err
		}
	}

	r.successor = r.awaitedSuccessor()
	if err := r.uninstall(ctx); err != nil {
		return err
	}
	if err := r.prune(ctx); err != nil {
		return err
	}
	r.endUpgrades()
	return r.inventory.save(ctx)
}

// round holds the state of one call to Round.
type round struct {
	*Reconciler
	want      Wanted
	all       []*object // from all files, in order
	objects   []*object // those that are left to apply
	placed    map[identity]*object
	inventory *inventory
	held      []string // files that are not applied
	order     []string // file names, in report order
	results   map[string]*result
	defined   map[string]bool // files that have an object or a hook
	waiting   map[string]bool // files whose objects stay as they are until a hook has run

	stops     map[string]stop // by add-on
	down      map[string]bool // for each installed add-on, whether one of its workloads has no available pod
	successor successor       // what the old objects wait for
	postponed bool            // an old object stays because of it

	wroteAdmission bool // a webhook or a policy has been changed or deleted
}

// object is a desired object.
type object struct {
	objects.Object
	builtin string // name of its built-in add-on, if any
	kind    kind
	missing error // why it cannot be applied yet

	key, digest string                     // of its name and of its text, as the file has them
	changed     bool                       // the inventory has another digest
	exists      bool                       // it is a changed namespace or CRD that the cluster has
	afterHooks  bool                       // its dry run has to wait for the hooks
	applied     *unstructured.Unstructured // the API server's answer
}

func (o *object) entry() entry {
	return entry{o.GroupVersionKind(), o.GetNamespace(), o.GetName(), o.File}
}

// read parses the files. An invalid file is skipped entirely, because applying half of it may be worse than changing nothing.
func (r *round) read() {
	for _, f := range r.want.Files {
		if r.want.storeUnreadable() && builtin(f.Name) == "" {
			continue // it may be older than what another master has applied
		}

		result := r.result(f.Name)
		if r.isHeld(f.Name) {
			result.State, result.notes = status.AddonHeld, []string{heldNote}
			continue
		}
		err := f.Err
		var all []objects.Object
		if err == nil {
			all, err = objects.Read(f.Name, f.Text)
		}
		if err != nil {
			result.broken = true
			result.fail(err)
			continue
		}
		for _, o := range all {
			next := &object{Object: o, builtin: builtin(f.Name)}
			next.key, next.digest = digests(o)
			next.changed = r.inventory.digests[next.key] != next.digest
			r.objects = append(r.objects, next)
		}
		result.Objects, r.defined[f.Name] = len(all), len(all) > 0
	}
	if r.want.storeUnreadable() {
		// A failure shows in the status, and the next round follows within seconds.
		r.result(StoreDir).fail(fmt.Errorf("the store's add-ons cannot be read, so they are not applied: %w "+
			"(check the route to the store, and allow s3:GetObject on it to the masters' role)", r.want.Partial))
	}
}

// result is the outcome for one file.
type result struct {
	status.Addon
	errs   []error
	notes  []string
	broken bool // the file could not be read or parsed
}

func (r *round) result(file string) *result {
	if r.results[file] == nil {
		r.results[file] = &result{Addon: status.Addon{File: file, State: status.AddonApplied}}
		r.order = append(r.order, file)
	}
	return r.results[file]
}

// broken reports whether a file could not be read or parsed.
func (r *round) broken(file string) bool { return r.results[file] != nil && r.results[file].broken }

func (r *result) fail(err error) {
	r.State = status.AddonFailed
	r.Failed++
	r.errs = append(r.errs, err)
}

func (r *round) report() []status.Addon {
	all := make([]status.Addon, 0, len(r.order))
	for _, file := range r.order {
		result := r.results[file]
		var errs []string
		for _, err := range result.errs {
			errs = append(errs, err.Error())
		}
		result.Error, result.Note = strings.Join(errs, "; "), strings.Join(result.notes, "; ")
		all = append(all, result.Addon)
	}
	return all
}

package addons

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"rekindle/agent/kube"
)

// How long a round waits for the kinds and namespaces that its own objects create, and how often it polls. Objects that are still
// waiting are left to the next round. A longer timeout saves that round on a slow API server, but delays the report of a misspelt kind.
const (
	dependencyTimeout      = 10 * time.Second
	dependencyPollInterval = 500 * time.Millisecond
)

// kind describes how the API server serves a kind.
type kind struct {
	resource   schema.GroupVersionResource
	namespaced bool
}

// find resolves a kind through API discovery and caches the result.
func (rec *Reconciler) find(ctx context.Context, of schema.GroupVersionKind) (kind, error) {
	if found, ok := rec.kinds[of]; ok {
		return found, nil
	}
	resource, namespaced, err := rec.client.Find(ctx, of)
	if err != nil {
		return kind{}, err
	}
	rec.kinds[of] = kind{resource, namespaced}
	return rec.kinds[of], nil
}

// isPrerequisite reports whether o is of a kind that other objects depend on.
func (o *object) isPrerequisite() bool {
	kind := o.GroupVersionKind()
	return kind.Kind == "Namespace" && kind.Group == "" || kind.Kind == "CustomResourceDefinition"
}

// apply applies prerequisites first, then the other objects in file order. It retries objects whose kind or namespace does not exist yet.
func (r *round) apply(ctx context.Context, all []*object) error {
	needed, others := []*object{}, []*object{}
	for _, o := range all {
		if o.isPrerequisite() {
			needed = append(needed, o)
		} else {
			others = append(others, o)
		}
	}
	waiting, err := r.pass(ctx, needed)
	if err != nil {
		return err
	}
	waiting = append(waiting, others...)
	for end := time.Now().Add(dependencyTimeout); ; {
		if waiting, err = r.pass(ctx, waiting); err != nil {
			return err
		}
		if len(waiting) == 0 {
			return nil
		}
		if !time.Now().Before(end) {
			break
		}
		select {
		case <-time.After(dependencyPollInterval):
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	for _, o := range waiting {
		r.fail(o, o.missing)
		r.retain(o)
	}
	return nil
}

// retain protects an object with an unresolved kind from pruning. The inventory may list it with or without a namespace.
func (r *round) retain(o *object) {
	id := o.entry().identity()
	for _, id.namespace = range []string{o.GetNamespace(), "default", ""} {
		r.placed[id] = o
	}
}

// place resolves an object's kind, and with it the namespace.
func (r *round) place(ctx context.Context, o *object) (err error) {
	if o.kind, err = r.find(ctx, o.GroupVersionKind()); err != nil {
		return err
	}

	switch {
	case !o.kind.namespaced:
		o.SetNamespace("")
	case o.GetNamespace() == "":
		o.SetNamespace("default") // as kubectl does
	}
	return nil
}

// pass applies the objects it can and returns those that have to wait. It saves objects to the inventory before applying them.
func (r *round) pass(ctx context.Context, all []*object) (waiting []*object, err error) {
	var ready []*object
	for _, o := range all {
		r.inventory.accept(o)
		if o.missing = r.place(ctx, o); o.missing != nil {
			waiting = append(waiting, o)
			continue
		}
		e := o.entry()
		if other, ok := r.placed[e.identity()]; ok && other != o { // its kind was unknown in the review
			r.fail(o, fmt.Errorf("also defined in %s: keep only one", other.At()))
			continue
		}
		r.placed[e.identity()] = o
		r.inventory.entries[e.identity()] = e
		ready = append(ready, o)
	}
	if err := r.inventory.saveEntries(ctx); err != nil {
		return nil, err
	}
	for _, o := range ready {
		if !o.isMutatingPolicy() {
			if err := r.policies.await(ctx); err != nil {
				return nil, err
			}
		}

		apply := r.applyOne
		if o.isJob() {
			apply = r.applyJob
		}
		err := apply(ctx, o)
		switch {
		case errors.Is(err, errOvertaken):
			return nil, err
		case ctx.Err() != nil:
			return nil, ctx.Err()
		case apierrors.IsNotFound(err): // the namespace is missing, or the kind was removed
			delete(r.kinds, o.GroupVersionKind())
			o.missing = cmp.Or(r.ensureNamespace(ctx, o), err)
			waiting = append(waiting, o)
		case err != nil:
			r.fail(o, err)
		}
	}
	return waiting, r.policies.await(ctx)
}

// fail records that an object could not be applied.
func (r *round) fail(o *object, err error) {
	r.result(o.File).fail(fmt.Errorf("%s: %s: %w", o.At(), o, err))
}

// applyOne applies an object.
func (r *round) applyOne(ctx context.Context, o *object) error {
	live, yielded, err := o.send(ctx, r.client)
	if err != nil {
		return err
	}
	o.applied = live
	r.wroteAdmission = r.wroteAdmission || o.changed && isAdmission(o.GroupVersionKind())
	r.policies.record(o, live.GetResourceVersion())

	if len(yielded) > 0 {
		result := r.result(o.File)
		result.notes = append(result.notes, fmt.Sprintf("%s: others set %s", o, strings.Join(yielded, ", ")))
	}
	if o.builtin != "" { // operators' edits stay
		return nil
	}
	return r.dropCoOwners(ctx, o)
}

// send writes an object and takes ownership of conflicting fields, except those that yield leaves to
// other managers.
func (o *object) send(ctx context.Context, client *kube.Client) (
	live *unstructured.Unstructured, yielded []string, err error) {
	wanted := o.fields()
	if live, err = o.write(ctx, client, wanted, false); !apierrors.IsConflict(err) {
		return live, nil, err
	}

	if yielded, err = yield(wanted, err, o.builtin != ""); err != nil {
		return nil, nil, err
	}
	live, err = o.write(ctx, client, wanted, o.builtin == "")
	return live, yielded, err
}

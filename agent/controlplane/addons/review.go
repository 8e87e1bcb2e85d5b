package addons

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"rekindle/agent/kube"
	"rekindle/internal/sleep"
)

// review shows the changed objects to the API server in a dry run, and stops the add-ons of those that
// it refuses. Some objects cannot be judged without their namespace or their CRD. Those are written
// only if nothing else is refused, and a CRD that exists is changed last.
func (r *round) review(ctx context.Context) error {
	r.refuseDuplicates(ctx)

	var refused []*object
	var answers []error
	for _, o := range r.objects {
		isWritten := !o.Hook().Exists() || o.Hook().RunsAt(install, upgrade)
		if !o.changed || !isWritten || r.isStopped(o.File) {
			continue
		}
		if o.missing = r.dryRun(ctx, o); o.missing != nil {
			refused, answers = append(refused, o), append(answers, o.missing)
		}
	}
	if err := r.unblock(ctx, errors.Join(answers...)); err != nil {
		return err
	}

	var afterAdding, afterChanging []*object
	for _, o := range refused {
		definition := r.pendingDefinition(o)
		switch {
		case definition != nil && definition.exists:
			afterChanging = append(afterChanging, o)
		case definition != nil, apierrors.IsNotFound(o.missing):
			afterAdding = append(afterAdding, o)
		default:
			r.judge(o)
		}
	}

	if err := r.reviewAgain(ctx, afterAdding); err != nil {
		return err
	}
	return r.reviewAgain(ctx, afterChanging)
}

// refuseDuplicates refuses all definitions of an object but one: that which is applied, or the first.
func (r *round) refuseDuplicates(ctx context.Context) {
	chosen := map[identity]*object{}
	for _, o := range r.objects {
		if o.Hook().Exists() || r.place(ctx, o) != nil {
			continue
		}

		id := o.entry().identity()
		kept, extra := chosen[id], o
		if kept == nil {
			chosen[id] = o
			continue
		}
		if applied := r.inventory.entries[id].file; o.File == applied && kept.File != applied {
			kept, extra = o, kept
		}

		chosen[id] = kept
		r.refuse(extra, fmt.Errorf("also defined in %s: keep only one", kept.At()))
	}
}

// dryRun returns what the API server would answer to an object.
func (r *round) dryRun(ctx context.Context, o *object) error {
	if err := r.place(ctx, o); err != nil {
		return err
	}

	client := r.client.DryRun()
	_, _, err := o.send(ctx, client)
	if apierrors.IsNotFound(err) {
		delete(r.kinds, o.GroupVersionKind())
	}
	if err == nil && o.isPrerequisite() {
		live, err := r.liveObject(ctx, o)
		o.exists = live != nil
		return err
	}

	// These are deleted and created again. A name that is taken is the last thing that is checked.
	isReplaced := o.isJob() || o.runs() && o.Hook().Exists()
	if isReplaced && apierrors.IsInvalid(err) {
		if _, err = kube.Write(ctx, client, o.kind.resource, &o.Object.Object); apierrors.IsAlreadyExists(err) {
			return nil
		}
	}
	return err
}

// reviewAgain provides the namespaces and CRDs of some objects, and repeats their dry runs until the
// API server has had time to notice.
func (r *round) reviewAgain(ctx context.Context, all []*object) error {
	for end := time.Now().Add(dependencyTimeout); len(all) > 0; {
		var waiting []*object
		for _, o := range all {
			if r.isStopped(o.File) {
				continue
			}
			if err := r.provide(ctx, o); err != nil {
				return err
			}

			o.missing = r.dryRun(ctx, o)
			switch {
			case o.missing == nil:
			case r.pendingDefinition(o) != nil && time.Now().Before(end):
				waiting = append(waiting, o)
			default:
				r.judge(o)
			}
		}

		if all = waiting; len(all) > 0 {
			if err := sleep.For(ctx, dependencyPollInterval); err != nil {
				return err
			}
		}
	}
	return ctx.Err()
}

// provide writes the pending CRD of an object, and its namespace if that is missing.
func (r *round) provide(ctx context.Context, o *object) error {
	definition := r.pendingDefinition(o)
	needed := slices.DeleteFunc(slices.Clone(r.objects), func(other *object) bool {
		isNamespace := other.isNamespace(o.GetNamespace()) && !other.exists
		isWanted := other == definition || isNamespace && r.mayProvide(other)
		return !isWanted || other.applied != nil
	})
	if len(needed) > 0 {
		if err := r.apply(ctx, needed); err != nil {
			return err
		}
	}

	if err := r.ensureNamespace(ctx, o); err != nil {
		r.refuse(o, fmt.Errorf("creating its namespace: %w", err))
	}
	return nil
}

// pendingDefinition returns the CRD of an object's kind, if it has changed or may be missing.
func (r *round) pendingDefinition(of *object) *object {
	for _, o := range r.objects {
		if o.GetKind() != "CustomResourceDefinition" || !o.changed && !lacksKind(of.missing) {
			continue
		}

		group, _, _ := unstructured.NestedString(o.Object.Object, "spec", "group")
		kind, _, _ := unstructured.NestedString(o.Object.Object, "spec", "names", "kind")
		if group == of.GroupVersionKind().Group && kind == of.GetKind() && r.mayProvide(o) {
			return o
		}
	}
	return nil
}

func (r *round) mayProvide(o *object) bool { return !o.Hook().Exists() && !r.isStopped(o.File) }

// reviewAfterHooks repeats the dry runs that had to wait for a release's hooks, and reports whether the
// release may go on.
func (r *round) reviewAfterHooks(ctx context.Context, rel *release) bool {
	for _, o := range rel.gated {
		if !o.afterHooks {
			continue
		}
		if o.missing = r.dryRun(ctx, o); o.missing != nil {
			r.judgeNow(o)
		}
	}
	return !r.isStopped(rel.file)
}

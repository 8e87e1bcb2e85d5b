package undelete

import (
	"context"
	"slices"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/labels"

	"rekindle/internal/sleep"
)

// finish gives a new object the owners that exist. It also gives the fields back to their managers, whose next apply would otherwise
// conflict.
func (a *applier) finish(ctx context.Context, s Step) error {
	var missing []metav1.OwnerReference
	err := a.update(ctx, s.Object, func(is *unstructured.Unstructured) (_ bool, err error) {
		isNew, had := s.unfinished(is), len(is.GetOwnerReferences())
		if !isNew && !s.ownerless(is) {
			return false, nil
		}
		if isNew {
			is.SetManagedFields(s.Stored.GetManagedFields())
		}

		missing, err = a.addOwners(ctx, s.Stored, is)
		remove(is, "metadata.labels", Label, OwnerlessLabel)
		if len(missing) > 0 {
			is.SetLabels(labels.Merge(is.GetLabels(), labels.Set{OwnerlessLabel: string(s.Stored.GetUID())}))
		}
		return isNew || len(missing) == 0 || len(is.GetOwnerReferences()) > had, err
	})

	a.mu.Lock()
	defer a.mu.Unlock()
	a.missing[s.Object] = missing
	return err
}

// awaitOwners gives controllers time to make the owners that were left to them, and reports the objects that still lack one.
func (a *applier) awaitOwners(ctx context.Context) error {
	all, deadline := a.plan.owners(), time.Now().Add(settleWithin)
	isSettled := func(s Step) bool {
		_, expected := all.describe(a.missing[s.Object])
		return !expected
	}

	waiting := slices.DeleteFunc(slices.Clone(a.plan), isSettled)
	if len(waiting) > 0 {
		a.report.Waits("for controllers to make owners, as that of "+waiting[0].String(), settleWithin)
	}
	for len(waiting) > 0 && time.Now().Before(deadline) {
		if err := sleep.For(ctx, retryAfter); err != nil {
			return err
		}
		if err := a.settle(ctx, waiting, a.finish); err != nil {
			return err
		}
		waiting = slices.DeleteFunc(waiting, isSettled)
	}

	for _, s := range a.plan {
		note, expected := all.describe(a.missing[s.Object])
		if expected {
			a.report.Partial(s, note)
		} else if note != "" {
			a.report.Note(s, note)
		}
	}
	return nil
}

// update changes a living object, and begins again if a controller has written to it meanwhile.
func (c *Cluster) update(ctx context.Context, o *Object, change func(*unstructured.Unstructured) (changed bool, err error)) error {
	const attempts = 20
	r, err := c.resource(ctx, o.Stored.GroupVersionKind(), o.Namespace)
	if err != nil {
		return err
	}

	conflicts := sleep.Retry{First: 20 * time.Millisecond, Last: time.Second, Attempts: attempts, If: apierrors.IsConflict}
	return conflicts.Do(ctx, func(ctx context.Context) error {
		is, err := c.get(ctx, o.Stored.GroupVersionKind(), o.Namespace, o.Name)
		if is == nil {
			return err
		}
		changed, err := change(is)
		if err != nil || !changed {
			return err
		}

		_, err = r.Update(ctx, is, metav1.UpdateOptions{FieldManager: fieldManager})
		return err
	})
}

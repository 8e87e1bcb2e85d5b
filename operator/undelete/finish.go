package undelete

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"rekindle/agent/human"
	"rekindle/agent/kube"
	"rekindle/agent/sleep"
)

// finish gives a new object its owners. It also gives the fields back to their managers, whose next apply would otherwise conflict.
func (c *Cluster) finish(ctx context.Context, s Step) (note string, err error) {
	var missing []string
	err = c.update(ctx, s.Object, func(is *unstructured.Unstructured) (_ bool, err error) {
		if !s.unfinished(is) {
			return false, nil
		}
		remove(is, "metadata.labels", Label)
		is.SetManagedFields(s.Was.GetManagedFields())
		missing, err = c.addOwners(ctx, s.Was, is)
		return true, err
	})
	return human.When(len(missing) > 0, "it no longer belongs to "+strings.Join(missing, " and ")+", which the cluster lacks"), err
}

// addOwners refers to the living objects that have the names of the former owners, and returns the other names.
func (c *Cluster) addOwners(ctx context.Context, was, is *unstructured.Unstructured) (missing []string, err error) {
	for _, ref := range was.GetOwnerReferences() {
		owner, err := c.get(ctx, schema.FromAPIVersionAndKind(ref.APIVersion, ref.Kind), is.GetNamespace(), ref.Name)
		if err != nil && !errors.Is(err, kube.ErrNoKind) {
			return nil, err
		}
		if !lives(owner) {
			missing = append(missing, ref.Kind+" "+ref.Name)
			continue
		}

		ref.UID = owner.GetUID()
		adopted := slices.ContainsFunc(is.GetOwnerReferences(), func(other metav1.OwnerReference) bool {
			return other.UID == ref.UID || controls(other) && controls(ref)
		})
		if !adopted {
			is.SetOwnerReferences(append(is.GetOwnerReferences(), ref))
		}
	}
	return missing, nil
}

func controls(ref metav1.OwnerReference) bool { return ref.Controller != nil && *ref.Controller }

// update changes a living object, and begins again if a controller has written to it meanwhile.
func (c *Cluster) update(ctx context.Context, o *Object, change func(*unstructured.Unstructured) (changed bool, err error)) error {
	const attempts = 20
	r, err := c.resource(ctx, o.Was.GroupVersionKind(), o.Namespace)
	if err != nil {
		return err
	}

	conflicts := sleep.Retry{First: 20 * time.Millisecond, Last: time.Second, Attempts: attempts, If: apierrors.IsConflict}
	return conflicts.Do(ctx, func(ctx context.Context) error {
		is, err := c.get(ctx, o.Was.GroupVersionKind(), o.Namespace, o.Name)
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

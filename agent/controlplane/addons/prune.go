package addons

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"rekindle/agent/kube"
	"rekindle/agent/status"
)

// statefulKinds are the kinds whose deletion destroys data. They are never pruned; an operator must delete them.
var statefulKinds = []string{"Namespace", "CustomResourceDefinition", "PersistentVolume", "PersistentVolumeClaim"}

// NeverDeleted reports whether objects of a kind stay when no file has them any more.
func NeverDeleted(kind string) bool { return slices.Contains(statefulKinds, kind) }

// Kept reports whether an object's annotations ask that it is never deleted.
func Kept(annotations map[string]string) bool {
	return annotations[Keep] == "true" || annotations["helm.sh/resource-policy"] == "keep"
}

// prune deletes previously applied objects that are no longer in any file.
func (r *round) prune(ctx context.Context) error {
	whyStay := r.whyStoreObjectsStay()

	var gone []entry
	for _, e := range r.inventory.sorted() {
		switch {
		case r.placed[e.identity()] != nil, r.waiting[e.file]:
		case r.broken(e.file):
			r.leave(e, "its file has an error")
		case whyStay != "" && builtin(e.file) == "":
			r.leave(e, whyStay)
		case r.isStopped(e.file):
		default:
			gone = append(gone, e)
		}
	}
	return r.removeAll(ctx, gone)
}

// removeAll deletes objects in roughly the reverse order of their creation, because later objects depend on earlier ones.
// Webhooks and policies go first, while their pods still answer.
func (r *round) removeAll(ctx context.Context, gone []entry) error {
	rank := map[bool]int{true: 0, false: 1}
	slices.SortFunc(gone, func(a, b entry) int {
		return cmp.Or(rank[isAdmission(a.kind)]-rank[isAdmission(b.kind)],
			-cmp.Compare(a.file, b.file), cmp.Compare(a.line(), b.line()))
	})
	for _, e := range gone {
		done, err := r.remove(ctx, e)
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if err != nil {
			r.result(e.file).fail(fmt.Errorf("%s: %s: removing it: %w", e.file, e, err))
		}
		if done {
			delete(r.inventory.entries, e.identity())
		}
	}
	return nil
}

// leave records that an object is kept although no file defines it.
func (r *round) leave(e entry, why string) {
	result := r.result(e.file)
	if result.State != status.AddonFailed {
		result.State = status.AddonLeft
	}
	result.Objects++
	result.notes = append(result.notes, fmt.Sprintf("%s stays: %s", e, why))
}

// remove deletes an object unless it is no longer managed, has the Keep annotation, or holds data. done means that nothing is left to do.
func (r *round) remove(ctx context.Context, e entry) (done bool, err error) {
	live, served, err := r.live(ctx, e)
	if errors.Is(err, errGone) {
		return true, nil
	}
	if err != nil {
		return false, err
	}
	_, isRelease := r.inventory.releases[e.file]
	awaitsUninstall := isRelease && !r.defined[e.file] && r.successor.what != ""
	switch {
	case awaitsUninstall && (!managed(live) || Kept(live.GetAnnotations())):
		return false, nil // beginRemoval has yet to see it
	case !managed(live):
		return true, nil
	case Kept(live.GetAnnotations()):
		r.logger.Info("keeping an add-on's object", "object", e.String(), "file", e.file, "annotation", Keep)
		return true, nil
	case slices.Contains(statefulKinds, e.kind.Kind):
		r.leave(e, "it may hold data, so it is yours to delete")
		return false, nil
	case r.mustWait(e):
		r.postpone(e)
		return false, nil
	}

	err = r.delete(ctx, e, served, live)
	return err == nil, err
}

func (r *round) delete(ctx context.Context, e entry, served kind, live *unstructured.Unstructured) error {
	r.logger.Info("removing an add-on's object", "object", e.String(), "file", e.file)
	r.wroteAdmission = r.wroteAdmission || isAdmission(e.kind)

	err := r.client.Delete(ctx, served.resource, e.namespace, e.name, kube.OnlyUID(live.GetUID()))
	if apierrors.IsNotFound(err) {
		return nil
	}
	return err
}

var errGone = errors.New("the object does not exist")

// live returns an entry's object and how it is served, or errGone. The entry's version may be gone
// while the object lives on in another.
func (r *round) live(ctx context.Context, e entry) (live *unstructured.Unstructured, served kind, err error) {
	if served, err = r.find(ctx, e.kind); err == nil {
		live, err = r.get(ctx, served, e.namespace, e.name)
	}
	if !lacksKind(err) {
		return live, served, err
	}

	delete(r.kinds, e.kind)
	if served.resource, err = r.client.FindAnyVersion(ctx, e.kind.GroupKind()); err == nil {
		live, err = r.get(ctx, served, e.namespace, e.name)
	}
	if lacksKind(err) {
		return nil, served, errGone // without a kind, it was deleted along with its CustomResourceDefinition
	}
	return live, served, err
}

func (r *round) get(ctx context.Context, served kind, namespace, name string) (*unstructured.Unstructured, error) {
	live, err := kube.Get[map[string]any](ctx, r.client, served.resource, namespace, name)
	if err != nil {
		return nil, err
	}
	return &unstructured.Unstructured{Object: *live}, nil
}

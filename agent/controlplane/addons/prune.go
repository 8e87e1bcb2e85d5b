package addons

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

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
	entries := slices.SortedFunc(maps.Values(r.inventory.entries), func(a, b entry) int { return cmp.Compare(a.line(), b.line()) })

	var gone []entry
	for _, e := range entries { // in order, so that the report is the same in every round
		switch {
		case r.placed[e.identity()] != nil, r.waiting[e.file]:
		case r.broken(e.file):
			r.leave(e, "its file has an error")
		case whyStay != "" && builtin(e.file) == "":
			r.leave(e, whyStay)
		default:
			gone = append(gone, e)
		}
	}
	return r.removeAll(ctx, gone)
}

// removeAll deletes objects in roughly the reverse order of their creation, because later objects depend on earlier ones.
func (r *round) removeAll(ctx context.Context, gone []entry) error {
	slices.SortFunc(gone, func(a, b entry) int { return cmp.Or(-cmp.Compare(a.file, b.file), cmp.Compare(a.line(), b.line())) })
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
	live, err := r.live(ctx, e)
	if errors.Is(err, errGone) {
		return true, nil
	}
	if err != nil {
		return false, err
	}
	switch {
	case !managed(live):
		return true, nil
	case Kept(live.GetAnnotations()):
		r.logger.Info("keeping an add-on's object", "object", e.String(), "file", e.file, "annotation", Keep)
		return true, nil
	case slices.Contains(statefulKinds, e.kind.Kind):
		r.leave(e, "it may hold data, so it is yours to delete")
		return false, nil
	}
	r.logger.Info("removing an add-on's object", "object", e.String(), "file", e.file)
	if err = r.client.Delete(ctx, r.kinds[e.kind].resource, e.namespace, e.name, kube.OnlyUID(live.GetUID())); apierrors.IsNotFound(err) {
		err = nil
	}
	return err == nil, err
}

var errGone = errors.New("the object does not exist")

// live returns the metadata of an entry's object, or errGone.
func (r *round) live(ctx context.Context, e entry) (*metav1.PartialObjectMetadata, error) {
	served, err := r.find(ctx, e.kind)
	if errors.Is(err, kube.ErrNoKind) {
		return nil, errGone // deleted along with its CustomResourceDefinition
	}
	if err != nil {
		return nil, err
	}

	live, err := kube.Get[metav1.PartialObjectMetadata](ctx, r.client, served.resource, e.namespace, e.name)
	if apierrors.IsNotFound(err) {
		return nil, errGone
	}
	return live, err
}

package addons

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"rekindle/agent/kube"
)

func (o *object) isJob() bool { return o.runs() && o.GetKind() == "Job" }

// applyJob applies a Job once for each spec. Its time to live or a chart's hook may delete it, and applying it again would run it again.
func (r *round) applyJob(ctx context.Context, o *object) error {
	digest, err := r.jobDigest(ctx, o)
	if err != nil {
		return err
	}
	id := o.entry().identity()
	was := r.inventory.jobs[id]
	if was == digest {
		return r.updateJob(ctx, o)
	}

	err = r.applyOne(ctx, o)
	if was != "" && apierrors.IsInvalid(err) && strings.Contains(err.Error(), "field is immutable") {
		err = r.replaceJob(ctx, o)
	}
	if err != nil {
		return err
	}
	r.inventory.jobs[id] = digest
	return r.inventory.save(ctx)
}

// jobDigest covers the namespace's UID: what the Job has made is gone with a deleted namespace.
func (r *round) jobDigest(ctx context.Context, o *object) (string, error) {
	namespace, err := kube.Get[metav1.PartialObjectMetadata](ctx, r.client, kube.Namespaces, "", o.GetNamespace())
	if err != nil {
		return "", err
	}
	text, err := json.Marshal([]any{namespace.UID, o.Object.Object["spec"]})
	return fmt.Sprintf("%.8x", sha256.Sum256(text)), err
}

// updateJob applies the metadata of a Job that still exists. With the UID, the API server does not create one that has just gone.
func (r *round) updateJob(ctx context.Context, o *object) error {
	live, err := r.liveObject(ctx, o)
	if err != nil || live == nil {
		return err
	}
	o.SetUID(live.GetUID())
	return r.applyOne(ctx, o)
}

// replaceJob puts a changed Job in the place of one that has ended.
func (r *round) replaceJob(ctx context.Context, o *object) error {
	live, err := r.liveObject(ctx, o)
	switch {
	case err != nil || live == nil:
	case Kept(live.GetAnnotations()):
		err = errors.New("its earlier version is marked to be kept: delete that, or rename the Job")
	case !hasCondition(live, "Complete") && !hasCondition(live, "Failed"):
		err = errors.New("its earlier version has not ended: wait, or delete that")
	default:
		err = r.deleteHook(ctx, o, live)
	}
	if err != nil {
		return err
	}
	return r.applyOne(ctx, o)
}

package addons

import (
	"bytes"
	"context"
	"encoding/base64"
	"maps"
	"slices"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/structured-merge-diff/v6/fieldpath"
)

// marker is the annotation of an object that has no other field. The API server records no manager for
// an empty apply, and the object would pass for another tool's.
const marker = "rekindle/applied"

// ownershipAttempts bounds how often a controller's write may overtake a change of the managers.
const ownershipAttempts = 5

// fields returns what the agent applies for an object.
func (o *object) fields() *unstructured.Unstructured {
	wanted, rest := o.DeepCopy(), o.DeepCopy().Object
	for _, field := range []string{"apiVersion", "kind", "status", "metadata.name", "metadata.namespace"} {
		unstructured.RemoveNestedField(rest, strings.Split(field, ".")...)
	}

	if isEmpty(rest) {
		wanted.SetAnnotations(map[string]string{marker: "true"})
	}
	if o.GetAPIVersion() == "v1" && o.GetKind() == "Secret" {
		encodeStringData(wanted.Object)
	}
	return wanted
}

// encodeStringData moves a Secret's stringData to its data, as the API server does. The server does that
// after it has recorded the managers, so a key that leaves stringData would stay.
func encodeStringData(secret map[string]any) {
	texts, _ := secret["stringData"].(map[string]any)
	if len(texts) > 0 && secret["data"] == nil {
		secret["data"] = map[string]any{}
	}

	data, isMap := secret["data"].(map[string]any)
	for key, value := range texts {
		if text, isText := value.(string); isText && isMap { // the API server names any other value
			data[key] = base64.StdEncoding.EncodeToString([]byte(text))
			delete(texts, key)
		}
	}
	if texts != nil && len(texts) == 0 {
		delete(secret, "stringData")
	}
}

func isEmpty(value any) bool {
	switch value := value.(type) {
	case map[string]any:
		return !slices.ContainsFunc(slices.Collect(maps.Values(value)), func(v any) bool { return !isEmpty(v) })
	case []any:
		return len(value) == 0
	}
	return value == nil
}

// dropCoOwners ends the claims of every manager that has set one of the file's values before the agent
// did, such as Helm. A field goes only when its last manager omits it, and such a tool never comes back.
// No value changes, so what only the tool has set stays.
func (r *round) dropCoOwners(ctx context.Context, o *object) (err error) {
	live := o.applied
	for range ownershipAttempts {
		all := live.GetManagedFields()
		kept := withoutCoOwners(all)
		if len(kept) == len(all) {
			return nil
		}

		metadata := map[string]any{"resourceVersion": live.GetResourceVersion(), "managedFields": kept}
		patch := map[string]any{"metadata": metadata}
		err = r.client.Patch(ctx, o.kind.resource, o.GetNamespace(), o.GetName(), patch, "")
		if !apierrors.IsConflict(err) {
			return err
		}

		var errRead error
		if live, errRead = r.liveObject(ctx, o); live == nil {
			return errRead
		}
	}
	return err
}

func withoutCoOwners(all []metav1.ManagedFieldsEntry) []metav1.ManagedFieldsEntry {
	at := slices.IndexFunc(all, isOurs)
	if at < 0 || len(all) == 1 {
		return all
	}

	ours := leavesOf(all[at])
	return slices.DeleteFunc(slices.Clone(all), func(f metav1.ManagedFieldsEntry) bool {
		return !isOurs(f) && f.Subresource == "" && !leavesOf(f).Intersection(ours).Empty()
	})
}

func isOurs(f metav1.ManagedFieldsEntry) bool {
	return f.Manager == Manager && f.Operation == metav1.ManagedFieldsOperationApply
}

func leavesOf(f metav1.ManagedFieldsEntry) *fieldpath.Set {
	set := fieldpath.NewSet()
	if f.FieldsV1 == nil || set.FromJSON(bytes.NewReader(f.FieldsV1.GetRawBytes())) != nil {
		return fieldpath.NewSet()
	}
	return set.Leaves()
}

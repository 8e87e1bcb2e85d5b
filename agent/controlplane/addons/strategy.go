package addons

import (
	"context"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"rekindle/agent/kube"
)

// write sends some or all of an object's fields to the API server.
//
// A workload that leaves the strategy RollingUpdate takes a patch first. The server has filled in
// rollingUpdate and now forbids it, and no apply can remove a default (kubernetes/kubernetes#24198).
func (o *object) write(ctx context.Context, client *kube.Client, fields *unstructured.Unstructured,
	force bool) (*unstructured.Unstructured, error) {
	live, err := client.Apply(ctx, o.kind.resource, fields, Manager, force)
	name, strategy := refusedStrategy(fields, err)
	if strategy == nil {
		return live, err
	}

	strategy["rollingUpdate"] = nil
	patch := map[string]any{"spec": map[string]any{name: strategy}}
	if err := client.Patch(ctx, o.kind.resource, o.GetNamespace(), o.GetName(), patch, ""); err != nil {
		return nil, err
	}

	if client.IsDryRun() { // the next request does not see the patch
		fields = fields.DeepCopy()
		unstructured.RemoveNestedField(fields.Object, "spec", name)
	}
	return client.Apply(ctx, o.kind.resource, fields, Manager, force)
}

// refusedStrategy returns the strategy of a Deployment or a StatefulSet, if an error is about a
// rollingUpdate that the file does not have.
func refusedStrategy(fields *unstructured.Unstructured, err error) (name string, strategy map[string]any) {
	if !apierrors.IsInvalid(err) {
		return "", nil
	}

	for _, name := range []string{"strategy", "updateStrategy"} {
		strategy, _, _ := unstructured.NestedMap(fields.Object, "spec", name)
		isRefused := strings.Contains(err.Error(), "spec."+name+".rollingUpdate: ")
		if isRefused && strategy["type"] != nil && strategy["rollingUpdate"] == nil {
			return name, strategy
		}
	}
	return "", nil
}

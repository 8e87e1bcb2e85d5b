package undelete

import (
	"context"
	"errors"
	"fmt"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"rekindle/agent/kube"
	"rekindle/operator/history/objects"
)

var definitionKind = schema.GroupVersionKind{Group: "apiextensions.k8s.io", Version: "v1", Kind: "CustomResourceDefinition"}

// definitions are those of the cluster, and then those that return.
type definitions []unstructured.Unstructured

func (c *Cluster) definitions(ctx context.Context, returning definitions) (definitions, error) {
	r, err := c.resource(ctx, definitionKind, "")
	if err != nil {
		return returning, err
	}
	list, err := r.List(ctx, metav1.ListOptions{})
	if err != nil {
		return returning, err
	}
	return append(list.Items, returning...), nil
}

// of returns a kind's definition, or nil.
func (all definitions) of(kind schema.GroupVersionKind) *unstructured.Unstructured {
	for _, d := range all {
		if objects.Text(&d, "spec", "group") == kind.Group && objects.Text(&d, "spec", "names", "kind") == kind.Kind {
			return &d
		}
	}
	return nil
}

// servedAs returns the API version in which a definition serves a kind: its own, the one that is stored, any other, or else "".
func servedAs(definition *unstructured.Unstructured, kind schema.GroupVersionKind) string {
	listed, _, _ := unstructured.NestedFieldNoCopy(definition.Object, "spec", "versions")
	served := slices.DeleteFunc(objects.Items(listed), func(v map[string]any) bool { return v["served"] == false })
	if len(served) == 0 {
		return ""
	}

	i := slices.IndexFunc(served, func(v map[string]any) bool { return v["name"] == kind.Version })
	if i < 0 {
		i = max(0, slices.IndexFunc(served, func(v map[string]any) bool { return v["storage"] == true }))
	}
	return fmt.Sprint(kind.Group, "/", served[i]["name"])
}

// convert moves an object whose version is not served to one that is, or says why it cannot. Without a conversion webhook, the API
// server also changes only apiVersion.
func (w *observer) convert(o *Object) (problem string) {
	kind, old := o.Stored.GroupVersionKind(), o.Stored.GetAPIVersion()
	all, err := w.definitions()
	definition := all.of(kind)
	byHand := fmt.Sprintf("have its definition serve %s again, or convert what %s prints", kind.Version, w.facts.Show(o.Ref))
	switch {
	case !o.IsCustom():
		return fmt.Sprintf("%s is not served: convert what %s prints", old, w.facts.Show(o.Ref))
	case definition == nil && err != nil:
		return fmt.Sprintf("%s is not served, and its definition is unknown: %v", old, err)
	case definition == nil:
		return fmt.Sprintf("its definition is deleted: run `rekindle undelete crd/%s`, or install it", o.Type)
	}

	version := servedAs(definition, kind)
	switch {
	case version == old:
		return ""
	case version == "":
		return "no version is served: " + byHand
	case objects.Text(definition, "spec", "conversion", "strategy") == "Webhook":
		return fmt.Sprintf("%s is not served, and only a webhook can convert it: %s", old, byHand)
	}

	managers := o.Stored.GetManagedFields()
	for i := range managers { // the API server forgets a manager whose version is gone
		managers[i].APIVersion = version
	}
	o.Stored.SetManagedFields(managers)
	o.Stored.SetAPIVersion(version)
	o.StoredAs = old
	return ""
}

// convertOwners makes an object refer to its owners in versions that are served. The garbage collector can follow no others.
func (w *observer) convertOwners(ctx context.Context, o *Object) {
	owners := o.Stored.GetOwnerReferences()
	for i, owner := range owners {
		kind := schema.FromAPIVersionAndKind(owner.APIVersion, owner.Kind)
		if _, err := w.resource(ctx, kind, ""); !errors.Is(err, kube.ErrNoKind) {
			continue
		}

		all, _ := w.definitions() // without them, the owner is reported as missing
		if definition := all.of(kind); definition != nil && servedAs(definition, kind) != "" {
			owners[i].APIVersion = servedAs(definition, kind)
			o.Stored.SetOwnerReferences(owners)
		}
	}
}

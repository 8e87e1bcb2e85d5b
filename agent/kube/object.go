package kube

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/dynamic"
)

// in returns the client for a resource in a namespace. namespace is "" for cluster-scoped resources.
func (c *Client) in(resource schema.GroupVersionResource, namespace string) dynamic.ResourceInterface {
	return c.Resource(resource).Namespace(namespace)
}

// Get reads an object. If it does not exist, the error satisfies apierrors.IsNotFound.
func Get[T any](ctx context.Context, c *Client, resource schema.GroupVersionResource, namespace, name string) (*T, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	object, err := c.in(resource, namespace).Get(ctx, name, metav1.GetOptions{})
	if err != nil {
		return nil, err
	}
	return Typed[T](object)
}

// List reads all objects of a resource that the options select; namespace "" means all namespaces.
func List[T any](ctx context.Context, c *Client, resource schema.GroupVersionResource, namespace string, options metav1.ListOptions) ([]T, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	list, err := c.in(resource, namespace).List(ctx, options)
	if err != nil {
		return nil, err
	}
	all := make([]T, 0, len(list.Items))
	for i := range list.Items {
		object, err := Typed[T](&list.Items[i])
		if err != nil {
			return nil, err
		}
		all = append(all, *object)
	}
	return all, nil
}

// Typed converts an object to the type that the caller names, such as corev1.Node.
func Typed[T any](object *unstructured.Unstructured) (*T, error) {
	typed := new(T)
	if err := runtime.DefaultUnstructuredConverter.FromUnstructured(object.Object, typed); err != nil {
		return nil, fmt.Errorf("%s %s: %w", object.GetKind(), object.GetName(), err)
	}
	return typed, nil
}

// Patch applies a JSON merge patch, any value that marshals to one. subresource may be "status", or "".
func (c *Client) Patch(ctx context.Context, resource schema.GroupVersionResource, namespace, name string, patch any, subresource string) error {
	return c.patch(ctx, resource, namespace, name, types.MergePatchType, patch, subresource)
}

// Merge applies a strategic merge patch, which can change individual list items such as a Node's conditions. Only built-in resources
// support it.
func (c *Client) Merge(ctx context.Context, resource schema.GroupVersionResource, namespace, name string, patch any, subresource string) error {
	return c.patch(ctx, resource, namespace, name, types.StrategicMergePatchType, patch, subresource)
}

func (c *Client) patch(ctx context.Context, resource schema.GroupVersionResource, namespace, name string, kind types.PatchType, patch any, subresource string) error {
	data, err := json.Marshal(patch)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	var subresources []string
	if subresource != "" {
		subresources = []string{subresource}
	}
	_, err = c.in(resource, namespace).Patch(ctx, name, kind, data, metav1.PatchOptions{DryRun: c.dryRun}, subresources...)
	return err
}

// Delete deletes an object. If it does not exist, the error satisfies apierrors.IsNotFound.
func (c *Client) Delete(ctx context.Context, resource schema.GroupVersionResource, namespace, name string, options metav1.DeleteOptions) error {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	return c.in(resource, namespace).Delete(ctx, name, options)
}

// ErrNoKind means that the API server does not serve a kind.
var ErrNoKind = errors.New("no such kind")

// Find returns the resource for a kind, and whether it is namespaced. It queries the API server each time. The error wraps ErrNoKind if
// the kind is not served, which may be temporary for a new CustomResourceDefinition. Any other error implies nothing about the kind.
func (c *Client) Find(ctx context.Context, kind schema.GroupVersionKind) (resource schema.GroupVersionResource, namespaced bool, err error) {
	path := "/apis/" + kind.GroupVersion().String()
	if kind.Group == "" {
		path = "/api/" + kind.Version
	}
	var served metav1.APIResourceList
	err = c.discover(ctx, path, &served)
	if apierrors.IsNotFound(err) {
		return resource, false, fmt.Errorf("%w: %s: %s is not served", ErrNoKind, kind.Kind, kind.GroupVersion())
	}
	if err != nil {
		return resource, false, err
	}
	for _, r := range served.APIResources {
		if r.Kind == kind.Kind && !strings.Contains(r.Name, "/") {
			return kind.GroupVersion().WithResource(r.Name), r.Namespaced, nil
		}
	}
	return resource, false, fmt.Errorf("%w: %s of %s", ErrNoKind, kind.Kind, kind.GroupVersion())
}

// FindAnyVersion is Find for whichever version of its group serves a kind.
func (c *Client) FindAnyVersion(ctx context.Context, kind schema.GroupKind) (schema.GroupVersionResource, error) {
	group := metav1.APIGroup{Versions: []metav1.GroupVersionForDiscovery{{Version: "v1"}}}
	if kind.Group != "" {
		group.Versions = nil
		if err := c.discover(ctx, "/apis/"+kind.Group, &group); err != nil && !apierrors.IsNotFound(err) {
			return schema.GroupVersionResource{}, err
		}
	}

	for _, served := range group.Versions {
		resource, _, err := c.Find(ctx, kind.WithVersion(served.Version))
		if !errors.Is(err, ErrNoKind) {
			return resource, err
		}
	}
	return schema.GroupVersionResource{}, fmt.Errorf("%w: %s", ErrNoKind, kind)
}

// discover reads a discovery document.
func (c *Client) discover(ctx context.Context, path string, into any) error {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()

	data, err := c.rest.Get().AbsPath(path).Do(ctx).Raw()
	if err == nil {
		err = json.Unmarshal(data, into)
	}
	if err != nil {
		return fmt.Errorf("%s: %w", path, err)
	}
	return nil
}

// Apply performs a server-side apply as manager and returns the resulting object. Fields that manager applied before and now omits are
// removed. On a conflict with another manager, force takes ownership of the field. Without force nothing changes, and the error
// satisfies apierrors.IsConflict.
func (c *Client) Apply(ctx context.Context, resource schema.GroupVersionResource, object *unstructured.Unstructured, manager string, force bool) (*unstructured.Unstructured, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	options := metav1.ApplyOptions{FieldManager: manager, Force: force, DryRun: c.dryRun}
	return c.in(resource, object.GetNamespace()).Apply(ctx, object.GetName(), object, options)
}

// OnlyUID returns options that delete only the object with this UID, and leave its dependents to the garbage collector. If the object
// was recreated, the error from Delete satisfies apierrors.IsConflict.
func OnlyUID(uid types.UID) metav1.DeleteOptions {
	return metav1.DeleteOptions{Preconditions: &metav1.Preconditions{UID: &uid}, PropagationPolicy: new(metav1.DeletePropagationBackground)}
}

// Write creates an object that has no resource version, and otherwise updates it. If the object has changed since that version, the error
// satisfies apierrors.IsConflict. The object must have its apiVersion and kind set.
func Write[T any](ctx context.Context, c *Client, resource schema.GroupVersionResource, object *T) (*T, error) {
	fields, err := runtime.DefaultUnstructuredConverter.ToUnstructured(object)
	if err != nil {
		return nil, err
	}
	untyped := &unstructured.Unstructured{Object: fields}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	in := c.in(resource, untyped.GetNamespace())
	if untyped.GetResourceVersion() == "" {
		untyped, err = in.Create(ctx, untyped, metav1.CreateOptions{DryRun: c.dryRun})
	} else {
		untyped, err = in.Update(ctx, untyped, metav1.UpdateOptions{DryRun: c.dryRun})
	}
	if err != nil {
		return nil, err
	}
	return Typed[T](untyped)
}

// Evict evicts the pod with this UID, respecting its grace period and disruption budgets. If a budget blocks the eviction, the error
// satisfies apierrors.IsTooManyRequests.
func (c *Client) Evict(ctx context.Context, namespace, name string, uid types.UID) error {
	type object = map[string]any
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	_, err := c.in(Pods, namespace).Create(ctx, &unstructured.Unstructured{Object: object{
		"apiVersion": "policy/v1", "kind": "Eviction", "metadata": object{"name": name, "namespace": namespace},
		"deleteOptions": object{"preconditions": object{"uid": string(uid)}},
	}}, metav1.CreateOptions{}, "eviction")
	return err
}

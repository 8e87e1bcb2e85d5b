package undelete

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"

	"golang.org/x/sync/errgroup"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/dynamic"

	"rekindle/agent/kube"
)

// atOnce is how many requests are under way. More is faster, and is felt by the API's other clients.
const atOnce = 8

// Cluster is the living cluster. Its client must have a timeout.
type Cluster struct {
	Client *kube.Client

	served sync.Map // schema.GroupVersionKind to resource
}

type resource struct {
	schema.GroupVersionResource
	namespaced bool
}

var namespaceKind = schema.GroupVersionKind{Version: "v1", Kind: "Namespace"}

func (c *Cluster) resource(ctx context.Context, kind schema.GroupVersionKind, namespace string) (_ dynamic.ResourceInterface, err error) {
	cached, _ := c.served.Load(kind)
	r, known := cached.(resource)
	if !known {
		if r.GroupVersionResource, r.namespaced, err = c.Client.Find(ctx, kind); err != nil {
			return nil, err
		}
		c.served.Store(kind, r)
	}

	if !r.namespaced {
		namespace = ""
	}
	return c.Client.Resource(r.GroupVersionResource).Namespace(namespace), nil
}

// get returns nil if the API server says that there is no such object.
func (c *Cluster) get(ctx context.Context, kind schema.GroupVersionKind, namespace, name string) (*unstructured.Unstructured, error) {
	r, err := c.resource(ctx, kind, namespace)
	if err != nil {
		return nil, err
	}
	o, err := r.Get(ctx, name, metav1.GetOptions{})
	if apierrors.IsNotFound(err) {
		return nil, nil
	}
	return o, err
}

// Observe adds what the cluster has now. It fails if that is not the cluster that the facts are from.
func (c *Cluster) Observe(ctx context.Context, f *Facts) error {
	if err := c.checkIdentity(ctx, f); err != nil {
		return fmt.Errorf("%w: check --kubeconfig and --context", err)
	}

	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(atOnce)
	for _, o := range slices.AppendSeq(slices.Clone(f.Objects), maps.Values(f.Volumes)) {
		if o.Was != nil && (o.Type == volumes || f.leftOut(o) == "") {
			group.Go(func() error { return c.observe(ctx, f, o) })
		}
	}
	return group.Wait()
}

func (c *Cluster) observe(ctx context.Context, f *Facts, o *Object) (err error) {
	o.Is, err = c.get(ctx, o.Was.GroupVersionKind(), o.Namespace, o.Name)
	switch {
	case errors.Is(err, kube.ErrNoKind) && f.defines(o.Ref):
	case errors.Is(err, kube.ErrNoKind):
		o.Problem = fmt.Sprintf("%s is not served: if its definition was deleted, run `rekindle undelete crd/%s`", o.Was.GetAPIVersion(), o.Type)
		return nil
	case err != nil:
		return fmt.Errorf("%s: %w", o.Ref, err)
	}
	if o.Is != nil || o.Namespace == "" || f.inNamespace(o.Ref) {
		return nil
	}

	namespace, err := c.get(ctx, namespaceKind, "", o.Namespace)
	if !lives(namespace) {
		o.Problem = fmt.Sprintf("its namespace is deleted: run `rekindle undelete ns/%s`, or create it", o.Namespace)
	}
	return err
}

func lives(o *unstructured.Unstructured) bool { return o != nil && o.GetDeletionTimestamp() == nil }

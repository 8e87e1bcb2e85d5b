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
	"rekindle/operator/history/objects"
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

	var returning definitions
	for _, o := range f.Objects {
		if o.Type == objects.Definitions && o.Stored != nil {
			returning = append(returning, *o.Stored.DeepCopy())
		}
	}
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(atOnce)
	w := &observer{Cluster: c, facts: f, gathered: f.refs()}
	w.definitions = sync.OnceValues(func() (definitions, error) { return c.definitions(ctx, returning) })

	for _, o := range slices.AppendSeq(slices.Clone(f.Objects), maps.Values(f.Volumes)) {
		switch {
		case o.Stored == nil:
		case o.Type == volumes || f.leftOut(o) == "":
			group.Go(func() error { return w.observe(ctx, o) })
		case f.operatorOf(o) != nil:
			group.Go(func() error { _ = w.find(ctx, o); return nil }) // only its note depends on the answer
		}
	}
	return group.Wait()
}

// observer is one call of Observe.
type observer struct {
	*Cluster
	facts       *Facts
	gathered    map[objects.Ref]bool
	definitions func() (definitions, error) // listed only if a kind is not served
}

// find looks for the living object, in a version that is served.
func (w *observer) find(ctx context.Context, o *Object) (err error) {
	o.Live, err = w.get(ctx, o.Stored.GroupVersionKind(), o.Namespace, o.Name)
	if !errors.Is(err, kube.ErrNoKind) {
		return err
	}
	if o.Problem = w.convert(o); o.Problem != "" {
		return nil
	}

	o.Live, err = w.get(ctx, o.Stored.GroupVersionKind(), o.Namespace, o.Name)
	if errors.Is(err, kube.ErrNoKind) { // its definition returns with it, or is new
		return nil
	}
	return err
}

func (w *observer) observe(ctx context.Context, o *Object) error {
	err := w.find(ctx, o)
	if err == nil {
		w.convertOwners(ctx, o)
	}

	switch {
	case err != nil || o.Problem != "":
	case o.Live == nil:
		err = w.observeMissing(ctx, o)
	case o.ownerless(o.Live):
		linked := o.Live.DeepCopy()
		o.Lacks, err = w.addOwners(ctx, o.Stored, linked)
		o.Linkable = len(o.Lacks) == 0 || len(linked.GetOwnerReferences()) > len(o.Live.GetOwnerReferences())
	}
	if err != nil {
		return fmt.Errorf("%s: %w", o.Ref, err)
	}
	return nil
}

// observeMissing finds out what keeps an object, or some of its fields, from returning.
func (w *observer) observeMissing(ctx context.Context, o *Object) error {
	if o.Namespace != "" && !w.gathered[namespaceOf(o.Ref)] {
		namespace, err := w.get(ctx, namespaceKind, "", o.Namespace)
		if !lives(namespace) {
			o.Problem = fmt.Sprintf("its namespace is deleted: run `rekindle undelete ns/%s`, or create it", o.Namespace)
			return err
		}
	}
	if ref := o.account(); ref.Name != "" && !w.gathered[ref] {
		account, err := w.get(ctx, accountKind, ref.Namespace, ref.Name)
		if !lives(account) {
			o.Problem = fmt.Sprintf("its ServiceAccount is deleted: run `rekindle undelete %s`, or create it", ref)
			return err
		}
	}

	if o.IsCustom() {
		o.Drops = w.unknownFields(ctx, o)
	}
	return nil
}

func lives(o *unstructured.Unstructured) bool { return o != nil && o.GetDeletionTimestamp() == nil }

package kube

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"math/rand/v2"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/client-go/dynamic"

	"rekindle/internal/sleep"
)

// The backoff range after a failed list or watch. Shorter pauses show a node Ready sooner, but a thousand nodes then put more load on an
// API server that has just recovered.
const (
	minWatchBackoff = 250 * time.Millisecond
	maxWatchBackoff = 8 * time.Second
)

// Follow calls do with the current object, and again after each change, until ctx ends. A nil object without an error means that it does
// not exist. An error means that the API server is unavailable and the last known state still applies; Follow keeps retrying.
//
// Follow selects the object by name, which is all that a kubelet's certificate allows for its own Node.
func Follow[T any](ctx context.Context, c *Client, resource schema.GroupVersionResource, namespace, name string, logger *slog.Logger, do func(*T, error)) {
	FollowLoss(ctx, c, resource, namespace, name, logger, do, nil)
}

// FollowLoss is Follow. After do, it calls lost if the object has gone without an event, as happens when etcd is restored.
func FollowLoss[T any](ctx context.Context, c *Client, resource schema.GroupVersionResource, namespace, name string, logger *slog.Logger,
	do func(*T, error), lost func(),
) {
	f := follower[T]{client: c.in(resource, namespace), logger: logger.With("resource", resource.Resource),
		selector: fields.OneTermEqualSelector("metadata.name", name).String(),
		report:   func(all map[string]*T, err error) { do(all[name], err) },
		lost:     lost}
	f.run(ctx)
}

// FollowAll is like Follow for all objects of a cluster-scoped resource, keyed by name. do may keep the map but must not modify it.
func FollowAll[T any](ctx context.Context, c *Client, resource schema.GroupVersionResource, logger *slog.Logger, do func(map[string]*T, error)) {
	f := follower[T]{client: c.in(resource, ""), logger: logger.With("resource", resource.Resource), report: do}
	f.run(ctx)
}

// follower lists and watches the selected objects.
type follower[T any] struct {
	client   dynamic.ResourceInterface
	logger   *slog.Logger
	selector string                     // field selector; "" selects all objects
	report   func(map[string]*T, error) // gets all selected objects after each change, or an error
	lost     func()                     // optional: a list has fewer objects than were known
	known    int
}

// run lists and watches until ctx ends.
func (f *follower[T]) run(ctx context.Context) {
	failures := 0
	for ctx.Err() == nil {
		listed, err := f.listAndWatch(ctx)
		if listed {
			failures = 0
		}
		if err == nil || ctx.Err() != nil {
			continue // the API server ends each watch after some minutes
		}
		f.logger.Debug("follow", "selected", f.selector, "error", err)
		f.report(nil, err)
		select {
		case <-ctx.Done():
		case <-time.After(sleep.Spread(sleep.Backoff(failures, minWatchBackoff, maxWatchBackoff))):
		}
		failures++
	}
}

// listAndWatch reports the objects and their changes until the watch ends. listed reports whether the list succeeded.
func (f *follower[T]) listAndWatch(ctx context.Context) (listed bool, err error) {
	options := metav1.ListOptions{FieldSelector: f.selector}
	listCtx, cancel := context.WithTimeout(ctx, requestTimeout)
	list, err := f.client.List(listCtx, options)
	cancel()
	if err != nil {
		return false, err
	}
	all := make(map[string]*T, len(list.Items))
	for _, object := range list.Items {
		if all[object.GetName()], err = Typed[T](&object); err != nil {
			return true, err
		}
	}
	f.report(all, nil)
	if len(all) < f.known && f.lost != nil {
		f.lost()
	}
	defer func() { f.known = len(all) }()

	options.ResourceVersion = list.GetResourceVersion()
	options.TimeoutSeconds = new(300 + rand.Int64N(300)) // like client-go's reflectors, to spread load over the API servers
	events, err := f.client.Watch(ctx, options)
	if err != nil {
		return true, err
	}
	defer events.Stop()
	for event := range events.ResultChan() {
		object, ok := event.Object.(*unstructured.Unstructured)
		switch {
		case event.Type == watch.Error:
			err := apierrors.FromObject(event.Object)
			if apierrors.IsResourceExpired(err) || apierrors.IsGone(err) {
				return true, nil // list again
			}
			return true, err
		case !ok:
			return true, fmt.Errorf("watch: %T", event.Object)
		case event.Type == watch.Bookmark:
			continue
		}
		all = maps.Clone(all) // the receiver may have kept the last map
		if event.Type == watch.Deleted {
			delete(all, object.GetName())
		} else if all[object.GetName()], err = Typed[T](object); err != nil {
			return true, err
		}
		f.report(all, nil)
	}
	return true, nil
}

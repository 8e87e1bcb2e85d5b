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
	"k8s.io/utils/ptr"

	"rekindle/agent/sleep"
)

// The backoff range after a failed list or watch. Shorter pauses show a node Ready sooner, but a thousand nodes then put more load on an
// API server that has just recovered.
const (
	firstFollowPause = 250 * time.Millisecond
	lastFollowPause  = 8 * time.Second
)

// Follow calls do with the current object, and again after each change, until ctx ends. A nil object without an error means that it does
// not exist. An error means that the API server is unavailable and the last known state still applies; Follow keeps retrying.
//
// Follow selects the object by name, which is all that a kubelet's certificate allows for its own Node.
func Follow[T any](ctx context.Context, c *Client, resource schema.GroupVersionResource, namespace, name string, logger *slog.Logger, do func(*T, error)) {
	f := follower{client: c, resource: resource, namespace: namespace}
	f.selected.FieldSelector = fields.OneTermEqualSelector("metadata.name", name).String()
	report := func(object *unstructured.Unstructured) error {
		if object == nil {
			do(nil, nil)
			return nil
		}
		typed, err := Typed[T](object)
		if err == nil {
			do(typed, nil)
		}
		return err
	}
	f.listed = func(all []unstructured.Unstructured) error {
		if len(all) == 0 {
			return report(nil)
		}
		return report(&all[0])
	}
	f.changed = func(object *unstructured.Unstructured, there bool) error {
		if !there {
			object = nil
		}
		return report(object)
	}
	f.run(ctx, logger, func(err error) { do(nil, err) })
}

// FollowAll is like Follow for all objects of a cluster-scoped resource, keyed by name. do may keep the map but must not modify it.
func FollowAll[T any](ctx context.Context, c *Client, resource schema.GroupVersionResource, logger *slog.Logger, do func(map[string]*T, error)) {
	f := follower{client: c, resource: resource}
	var now map[string]*T
	f.listed = func(all []unstructured.Unstructured) error {
		now = make(map[string]*T, len(all))
		for i := range all {
			typed, err := Typed[T](&all[i])
			if err != nil {
				return err
			}
			now[all[i].GetName()] = typed
		}
		do(now, nil)
		return nil
	}
	f.changed = func(object *unstructured.Unstructured, there bool) error {
		typed, err := Typed[T](object)
		if err != nil {
			return err
		}
		now = maps.Clone(now)
		if delete(now, object.GetName()); there {
			now[object.GetName()] = typed
		}
		do(now, nil)
		return nil
	}
	f.run(ctx, logger, func(err error) { do(nil, err) })
}

// follower lists and watches the selected objects.
type follower struct {
	client    *Client
	resource  schema.GroupVersionResource
	namespace string
	selected  metav1.ListOptions
	listed    func([]unstructured.Unstructured) error              // called initially, and whenever events may have been missed
	changed   func(o *unstructured.Unstructured, there bool) error // called for each later change
}

// run lists and watches until ctx ends, and calls failed on each error.
func (f *follower) run(ctx context.Context, logger *slog.Logger, failed func(error)) {
	failures := 0
	for ctx.Err() == nil {
		heard, err := f.follow(ctx)
		if heard {
			failures = 0
		}
		if err == nil || ctx.Err() != nil {
			continue // the API server ends each watch after some minutes
		}
		logger.Debug("follow", "resource", f.resource.Resource, "selected", f.selected.FieldSelector, "error", err)
		failed(err)
		select {
		case <-ctx.Done():
		case <-time.After(sleep.Spread(sleep.Backoff(failures, firstFollowPause, lastFollowPause))):
		}
		failures++
	}
}

// follow lists and watches until the watch ends. heard reports whether the list succeeded.
func (f *follower) follow(ctx context.Context) (heard bool, err error) {
	in := f.client.in(f.resource, f.namespace)
	asking, cancel := context.WithTimeout(ctx, requestTimeout)
	list, err := in.List(asking, f.selected)
	cancel()
	if err != nil {
		return false, err
	}
	if err := f.listed(list.Items); err != nil {
		return true, err
	}
	options := f.selected
	options.ResourceVersion = list.GetResourceVersion()
	options.TimeoutSeconds = ptr.To(int64(300 + rand.IntN(300))) // like client-go's reflectors, to spread load over the API servers
	events, err := in.Watch(ctx, options)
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
		default:
			if err := f.changed(object, event.Type != watch.Deleted); err != nil {
				return true, err
			}
		}
	}
	return true, nil
}

package addons

import (
	"context"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"rekindle/agent/kube"
	"rekindle/agent/status"
)

// servingKinds are the kinds that identify an add-on installed by someone else. A leftover service account or role serves no requests.
var servingKinds = []string{"Service", "Deployment", "DaemonSet", "StatefulSet"}

// skipProvidedBuiltins skips built-in add-ons that a file in the store or an existing installation already provides. The agent checks
// for an existing installation once, before it applies anything, and records the result.
func (r *round) skipProvidedBuiltins(ctx context.Context) error {
	var names []string
	for _, o := range r.objects {
		if o.builtin != "" && !slices.Contains(names, o.builtin) {
			names = append(names, o.builtin)
		}
	}
	for name := range r.inventory.builtin {
		if !slices.Contains(names, name) && !r.brokenAddon(name) {
			delete(r.inventory.builtin, name) // disabled: check again if it is re-enabled
		}
	}
	for _, name := range names {
		own := slices.DeleteFunc(slices.Clone(r.objects), func(o *object) bool { return o.builtin != name || !slices.Contains(servingKinds, o.GetKind()) })
		reason := r.replaced(own)
		if reason == "" && r.inventory.builtin[name] == "" {
			other, err := r.findUnmanaged(ctx, own)
			if err != nil {
				return fmt.Errorf("check for an existing %s: %w", name, err)
			}
			r.inventory.builtin[name] = other
		}
		if recorded := r.inventory.builtin[name]; reason == "" && recorded != builtinApplied {
			reason = recorded
		}
		if reason != "" {
			r.leaveOut(name, reason)
		}
	}
	return nil
}

// brokenAddon reports whether one of the add-on's files could not be read.
func (r *round) brokenAddon(name string) bool {
	return slices.ContainsFunc(r.want.Files, func(f File) bool { return builtin(f.Name) == name && r.broken(f.Name) })
}

func (r *round) leaveOut(name, reason string) {
	for _, o := range r.objects {
		if o.builtin == name {
			r.result(o.File).State, r.result(o.File).notes = status.AddonKept, []string{reason}
		}
	}
	r.objects = slices.DeleteFunc(r.objects, func(o *object) bool { return o.builtin == name })
}

// replaced names the file in the store that also defines one of these objects. It returns "" if there is none.
func (r *round) replaced(own []*object) string {
	for _, o := range r.objects {
		if o.builtin == "" && slices.ContainsFunc(own, func(b *object) bool { return b.entry().identity() == o.entry().identity() }) {
			return fmt.Sprintf("%s has %s", o.At(), o)
		}
	}
	return ""
}

// findUnmanaged describes an object that provides the add-on but is not managed by the agent. It returns "applied" if there is none.
func (r *round) findUnmanaged(ctx context.Context, own []*object) (string, error) {
	for _, o := range own {
		served, err := r.find(ctx, o.GroupVersionKind())
		if err != nil {
			return "", err
		}
		live, err := kube.Get[metav1.PartialObjectMetadata](ctx, r.client, served.resource, o.GetNamespace(), o.GetName())
		if apierrors.IsNotFound(err) {
			continue
		}
		if err != nil {
			return "", err
		}
		if !managed(live) {
			return fmt.Sprintf("the cluster had %s already", o), nil
		}
	}
	return r.addressTaken(ctx, own)
}

// addressTaken looks for a differently named Service that uses the cluster IP of one of these objects.
func (r *round) addressTaken(ctx context.Context, own []*object) (string, error) {
	services, err := kube.List[corev1.Service](ctx, r.client, kube.Services, "", metav1.ListOptions{})
	if err != nil {
		return "", err
	}
	for _, o := range own {
		addresses, _, _ := unstructured.NestedStringSlice(o.Object.Object, "spec", "clusterIPs")
		for _, s := range services {
			taken := slices.ContainsFunc(s.Spec.ClusterIPs, func(a string) bool { return slices.Contains(addresses, a) })
			if taken && (s.Namespace != o.GetNamespace() || s.Name != o.GetName()) {
				return fmt.Sprintf("the cluster had Service %s/%s with the address already", s.Namespace, s.Name), nil
			}
		}
	}
	return builtinApplied, nil
}

// managed reports whether the agent applied an object.
func managed(o metav1.Object) bool {
	return slices.ContainsFunc(o.GetManagedFields(), isOurs)
}

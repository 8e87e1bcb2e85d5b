package undelete

import (
	"context"
	"errors"
	"fmt"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"

	"rekindle/agent/kube"
	"rekindle/internal/human"
)

// ownerless reports whether a living object was made from this one, and is finished except for an owner.
func (o *Object) ownerless(is *unstructured.Unstructured) bool {
	return is != nil && is.GetLabels()[OwnerlessLabel] == string(o.Stored.GetUID())
}

// addOwners refers to the living objects that have the names of the former owners, and returns the other owners.
func (c *Cluster) addOwners(ctx context.Context, was, is *unstructured.Unstructured) (missing []metav1.OwnerReference, err error) {
	for _, ref := range was.GetOwnerReferences() {
		if controls(ref) && metav1.GetControllerOf(is) != nil { // there can be only one
			continue
		}
		owner, err := c.get(ctx, schema.FromAPIVersionAndKind(ref.APIVersion, ref.Kind), is.GetNamespace(), ref.Name)
		if err != nil && !errors.Is(err, kube.ErrNoKind) {
			return nil, err
		}
		if !lives(owner) {
			missing = append(missing, ref)
			continue
		}

		ref.UID = owner.GetUID()
		if !slices.ContainsFunc(is.GetOwnerReferences(), func(other metav1.OwnerReference) bool { return other.UID == ref.UID }) {
			is.SetOwnerReferences(append(is.GetOwnerReferences(), ref))
		}
	}
	return missing, nil
}

func controls(ref metav1.OwnerReference) bool { return ref.Controller != nil && *ref.Controller }

// owners has a plan's steps by the UIDs of the deleted objects.
type owners map[types.UID]Step

func (p Plan) owners() owners {
	all := owners{}
	for _, s := range p {
		if s.Stored != nil {
			all[s.Stored.GetUID()] = s
		}
	}
	return all
}

// describe says which owners an object lacks, and whether a controller is expected to make one of them.
func (all owners) describe(missing []metav1.OwnerReference) (note string, expected bool) {
	for _, ref := range missing {
		owner := all[ref.UID]
		note = human.Join("; ", note, fmt.Sprintf("it lacks its owner %s %s: run this again when that exists", ref.Kind, ref.Name))
		if owner.Expected {
			note, expected = note+fmt.Sprintf(", or give --skip %s/%s", owner.Type, owner.Name), true
		}
	}
	return note, expected
}

// planOwners decides on the objects that an earlier run has left without an owner, if the cluster still lacks it.
func (p Plan) planOwners() {
	all := p.owners()
	for i, s := range p {
		returns := func(ref metav1.OwnerReference) bool { return all[ref.UID].Action == Create }
		if s.Action != Keep || len(s.Lacks) == 0 {
			continue
		}

		note, expected := all.describe(s.Lacks)
		switch {
		case slices.ContainsFunc(s.Lacks, returns):
			p[i].Action, p[i].Note = Finish, getsOwner
		case expected:
			p[i].Action, p[i].Note = Wait, note
		default:
			p[i].Note = note
		}
	}
}

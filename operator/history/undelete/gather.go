package undelete

import (
	"context"
	"crypto/x509"
	"fmt"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"

	"rekindle/operator/history/objects"
	"rekindle/operator/history/past"
)

// Object is what is known of one object.
type Object struct {
	objects.Ref
	Stored  *unstructured.Unstructured // nil if it cannot be read
	Live    *unstructured.Unstructured // nil if the cluster lacks it
	Problem string                     // why it cannot be read or created

	StoredAs string                  // the API version in the store, if Stored has been converted
	Drops    []string                // fields that its definition no longer has
	Lacks    []metav1.OwnerReference // owners that an earlier run did not find, and that the cluster still lacks
	Linkable bool                    // an owner that an earlier run did not find has come
}

// Facts are the input of Make.
type Facts struct {
	Root        objects.Ref
	Revision    int64
	Objects     []*Object          // the root, and all that its deletion took along
	Volumes     map[string]*Object // those that the claims had, by name
	Cluster     types.UID          // of kube-system
	Authorities []*x509.Certificate
	Unread      []objects.Ref // other data that cannot be read, so that its owners are unknown
	Deletion    Deletion      // zero with --at
}

// Show returns the command that prints an object as it was.
func (f *Facts) Show(r objects.Ref) string {
	return fmt.Sprintf("`rekindle history show %s --at %d`", r.Arguments(), f.Revision)
}

var kubeSystem = objects.Ref{Type: objects.Namespaces, Name: "kube-system"}

// Gather reads an object at a revision, with all that Kubernetes deletes along with it.
func Gather(ctx context.Context, p *past.Past, object objects.Ref, revision int64) (*Facts, error) {
	if err := checkOwn(ctx, p, revision); err != nil {
		return nil, err
	}
	root, err := p.Get(ctx, revision, object)
	if err != nil {
		return nil, err
	}
	if root.Value == nil {
		return nil, fmt.Errorf("%s/%s did not exist at revision %d: check its namespace (%s) and the time with `rekindle history %s`",
			object.Type, object.Name, revision, object.Namespace, objects.Ref{Type: object.Type, Name: object.Name}.Arguments())
	}

	f := &Facts{Root: root.Ref, Revision: revision, Objects: []*Object{read(ctx, p, root)}, Volumes: map[string]*Object{}}
	if f.Authorities, err = authorities(ctx, p.Store); err != nil {
		return nil, err
	}

	disks, system := map[string]objects.Stored{}, objects.Stored{}
	err = p.Each(ctx, revision, func(s objects.Stored) {
		if s.Ref == kubeSystem {
			system = s
		}
		if s.Type == volumes {
			disks[s.Name] = s
		}
	})
	for opened := -1; err == nil && opened < f.countContainers(); { // a dependent may be a namespace or a definition
		opened = f.countContainers()
		if err = f.addContents(ctx, p); err == nil {
			err = f.addDependents(ctx, p)
		}
	}

	if was := read(ctx, p, system).Stored; was != nil {
		f.Cluster = was.GetUID()
	}
	for _, o := range f.Objects {
		if disk, bound := disks[o.volumeName()]; bound {
			f.Volumes[disk.Name] = read(ctx, p, disk)
		}
	}
	return f, err
}

// named reports whether the user has asked for this very object: it is the root, or of the type that the root defines.
func (f *Facts) named(r objects.Ref) bool { return r == f.Root || definitionOf(r) == f.Root }

func (f *Facts) inNamespace(r objects.Ref) bool { return f.Root == namespaceOf(r) }

func namespaceOf(r objects.Ref) objects.Ref {
	return objects.Ref{Type: objects.Namespaces, Name: r.Namespace}
}

func definitionOf(r objects.Ref) objects.Ref {
	return objects.Ref{Type: objects.Definitions, Name: r.Type}
}

func (f *Facts) refs() map[objects.Ref]bool {
	all := map[objects.Ref]bool{}
	for _, o := range f.Objects {
		all[o.Ref] = true
	}
	return all
}

func (f *Facts) countContainers() (n int) {
	for _, o := range f.Objects {
		if stageOf(o.Ref) == containers {
			n++
		}
	}
	return n
}

func read(ctx context.Context, p *past.Past, s objects.Stored) *Object {
	was, err := p.Keys.Open(ctx, s)
	if err != nil {
		return &Object{Ref: s.Ref, Problem: err.Error()}
	}
	return &Object{Ref: s.Ref, Stored: was}
}

// addContents adds what the namespaces and definitions among the objects held.
func (f *Facts) addContents(ctx context.Context, p *past.Past) error {
	has := f.refs()
	return p.Each(ctx, f.Revision, func(s objects.Stored) {
		if !has[s.Ref] && (has[definitionOf(s.Ref)] || has[namespaceOf(s.Ref)] && !s.IsNoise()) {
			f.Objects = append(f.Objects, read(ctx, p, s))
		}
	})
}

// follows returns the object with which a controller deletes this one although it is no owner, or the zero Ref.
func (o *Object) follows() objects.Ref {
	if o.Type == "endpoints" {
		return objects.Ref{Type: services, Namespace: o.Namespace, Name: o.Name}
	}
	return o.account()
}

// addDependents adds what the garbage collector and other controllers have deleted with the objects. An owner in a namespace has its
// dependents there.
func (f *Facts) addDependents(ctx context.Context, p *past.Past) error {
	hasOwners := map[string]bool{}
	for _, o := range f.Objects {
		hasOwners[o.Namespace] = hasOwners[o.Namespace] || o.Type != objects.Definitions
	}

	f.Unread = nil
	has, owned, followers := f.refs(), map[types.UID][]objects.Stored{}, map[objects.Ref][]objects.Stored{}
	err := p.Each(ctx, f.Revision, func(s objects.Stored) {
		reachable := hasOwners[""] || hasOwners[s.Namespace]
		if f.Root.Type == objects.Namespaces { // its contents are there already
			reachable = s.Namespace == ""
		}
		if !reachable || s.IsNoise() || has[s.Ref] {
			return
		}
		o := read(ctx, p, s)
		if o.Stored == nil && slices.Contains(withData, s.Type) {
			f.Unread = append(f.Unread, s.Ref)
		}
		if o.Stored == nil {
			return
		}
		for _, owner := range o.Stored.GetOwnerReferences() {
			owned[owner.UID] = append(owned[owner.UID], s)
		}
		if leader := o.follows(); leader.Name != "" {
			followers[leader] = append(followers[leader], s)
		}
	})

	for i := 0; i < len(f.Objects); i++ { // the list grows
		o := f.Objects[i]
		if o.Stored == nil {
			continue
		}
		for _, s := range slices.Concat(owned[o.Stored.GetUID()], followers[o.Ref]) {
			if !has[s.Ref] {
				has[s.Ref], f.Objects = true, append(f.Objects, read(ctx, p, s))
			}
		}
	}
	return err
}

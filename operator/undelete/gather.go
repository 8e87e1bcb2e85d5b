package undelete

import (
	"context"
	"crypto/x509"
	"fmt"
	"slices"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"

	"rekindle/operator/objects"
	"rekindle/operator/past"
)

// Object is what is known of one object.
type Object struct {
	objects.Ref
	Was     *unstructured.Unstructured // nil if it cannot be read
	Is      *unstructured.Unstructured // nil if the cluster lacks it
	Problem string                     // why it cannot be read or created
}

// Facts are the input of Make.
type Facts struct {
	Root        objects.Ref
	Objects     []*Object          // the root, and all that its deletion took along
	Volumes     map[string]*Object // those that the claims had, by name
	Cluster     types.UID          // of kube-system
	Authorities []*x509.Certificate
	Unread      []objects.Ref // other data that cannot be read, so that its owners are unknown
	Deletion    Deletion      // zero with --at
}

var kubeSystem = objects.Ref{Type: objects.Namespaces, Name: "kube-system"}

// Gather reads an object at a revision, with its contents if it is a namespace or a definition, and with all that these own.
func Gather(ctx context.Context, p *past.Past, object objects.Ref, revision int64) (*Facts, error) {
	if err := checkOwn(ctx, p, revision); err != nil {
		return nil, err
	}
	root, err := p.Get(ctx, revision, object)
	if err != nil {
		return nil, err
	}
	if root.Value == nil {
		return nil, fmt.Errorf("%s/%s did not exist at revision %d: check its namespace (%s) and the time with `rekindle history %[1]s/%[2]s`",
			object.Type, object.Name, revision, object.Namespace)
	}

	f := &Facts{Root: root.Ref, Volumes: map[string]*Object{}}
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
		if f.named(s.Ref) || f.inNamespace(s.Ref) && !s.IsNoise() {
			f.Objects = append(f.Objects, read(ctx, p, s))
		}
	})
	if err == nil {
		err = f.addDependents(ctx, p, revision)
	}

	if was := read(ctx, p, system).Was; was != nil {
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
func (f *Facts) named(r objects.Ref) bool { return r == f.Root || f.defines(r) }

func (f *Facts) defines(r objects.Ref) bool {
	return f.Root == objects.Ref{Type: objects.Definitions, Name: r.Type}
}

func (f *Facts) inNamespace(r objects.Ref) bool { return f.Root == namespaceOf(r) }

func namespaceOf(r objects.Ref) objects.Ref {
	return objects.Ref{Type: objects.Namespaces, Name: r.Namespace}
}

func read(ctx context.Context, p *past.Past, s objects.Stored) *Object {
	was, err := p.Keys.Open(ctx, s)
	if err != nil {
		return &Object{Ref: s.Ref, Problem: err.Error()}
	}
	return &Object{Ref: s.Ref, Was: was}
}

// addDependents adds what the garbage collector has deleted with the objects. An owner in a namespace has its dependents there.
func (f *Facts) addDependents(ctx context.Context, p *past.Past, revision int64) error {
	near := map[string]bool{}
	for _, o := range f.Objects {
		near[o.Namespace] = near[o.Namespace] || o.Type != objects.Definitions
	}

	owned := map[types.UID][]objects.Stored{}
	err := p.Each(ctx, revision, func(s objects.Stored) {
		reachable := near[""] || near[s.Namespace]
		if f.Root.Type == objects.Namespaces { // its contents are there already
			reachable = s.Namespace == ""
		}
		if !reachable || s.IsNoise() || s.Type == pods {
			return
		}
		o := read(ctx, p, s)
		if o.Was == nil && slices.Contains(withData, s.Type) {
			f.Unread = append(f.Unread, s.Ref)
		}
		if o.Was == nil {
			return
		}
		for _, owner := range o.Was.GetOwnerReferences() {
			owned[owner.UID] = append(owned[owner.UID], s)
		}
	})

	added := map[objects.Ref]bool{}
	for i := 0; i < len(f.Objects); i++ { // the list grows
		if f.Objects[i].Was == nil {
			continue
		}
		for _, s := range owned[f.Objects[i].Was.GetUID()] {
			if !added[s.Ref] && !f.named(s.Ref) {
				added[s.Ref], f.Objects = true, append(f.Objects, read(ctx, p, s))
			}
		}
	}
	return err
}

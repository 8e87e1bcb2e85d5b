// Package objects names, decrypts and decodes Kubernetes' objects as etcd stores them, without an API server.
//
// To support a new built-in API, add its group to decode.go and its short names to types.go.
package objects

import (
	"cmp"
	"slices"
	"strings"

	"rekindle/internal/human"
)

// Ref names an object. As a selector, its empty fields match all.
type Ref struct {
	// Type is the resource's plural. It has the group if etcd's key does: "deployments", but "widgets.example.com".
	Type      string `json:"type"`
	Namespace string `json:"namespace,omitempty"`
	Name      string `json:"name"`
}

// Types that several packages treat specially.
const (
	Namespaces  = "namespaces"
	Secrets     = "secrets"
	Definitions = "customresourcedefinitions.apiextensions.k8s.io"
)

// String returns the arguments by which kubectl names the object.
func (r Ref) String() string {
	if r.Namespace == "" {
		return r.Type + "/" + r.Name
	}
	return r.Type + "/" + r.Name + " -n " + r.Namespace
}

// Arguments returns r as a command line has it, quoted for a shell.
func (r Ref) Arguments() string {
	return human.ShellWords(r.Type+"/"+r.Name) + human.When(r.Namespace != "", " -n "+human.ShellWords(r.Namespace))
}

// Compare orders by namespace, type and name.
func (r Ref) Compare(other Ref) int {
	return cmp.Or(cmp.Compare(r.Namespace, other.Namespace), cmp.Compare(r.Type, other.Type), cmp.Compare(r.Name, other.Name))
}

// Selects reports whether r, as a selector, matches an object. A namespace alone also selects the Namespace. With a type that has no
// namespaces it is ignored, as by kubectl.
func (r Ref) Selects(object Ref) bool {
	fits := func(wanted, is string) bool { return wanted == "" || wanted == is }
	switch {
	case !fits(r.Type, object.Type), !fits(r.Name, object.Name):
		return false
	case object.Namespace == "" && r.Type != "":
		return true
	case object.Type == Namespaces:
		return fits(r.Namespace, object.Name)
	}
	return fits(r.Namespace, object.Namespace)
}

// IsNoise reports whether the object is rewritten all the time, or is the API server's bookkeeping.
func (r Ref) IsNoise() bool {
	return slices.Contains([]string{"leases", "events", "masterleases", "peerserverleases", "ranges", "ipaddresses"}, r.Type)
}

// IsCustom reports whether the object extends the API, and is not a definition itself.
func (r Ref) IsCustom() bool { return strings.Contains(r.Type, ".") && r.Type != Definitions }

// renamed lists the types whose keys have another name (kubeapiserver.SpecialDefaultResourcePrefixes).
var renamed = map[string]string{"minions": "nodes", "controllers": "replicationcontrollers", "ingress": "ingresses", "specs": "services"}

// ParseKey returns the object that a key in etcd holds. prefix is the API server's, with a slash at its end.
func ParseKey(prefix, key string) (r Ref, ok bool) {
	rest, ok := strings.CutPrefix(key, prefix)
	r.Type, rest, _ = strings.Cut(strings.TrimPrefix(rest, "services/"), "/")
	if group := r.Type; strings.Contains(group, ".") {
		r.Type, rest, _ = strings.Cut(rest, "/")
		r.Type += "." + group
	}
	r.Type, r.Name = cmp.Or(renamed[r.Type], r.Type), rest

	if namespace, name, namespaced := strings.Cut(rest, "/"); namespaced {
		r.Namespace, r.Name = namespace, name
	}
	return r, ok && r.Name != ""
}

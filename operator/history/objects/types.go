package objects

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
)

// ParseArgs reads an object as kubectl takes it: nothing, TYPE, TYPE/NAME or TYPE NAME. The type stays as it was typed.
func ParseArgs(args []string, namespace string) (Ref, error) {
	if len(args) == 0 {
		return Ref{Namespace: namespace}, nil
	}
	parts := strings.Split(strings.Join(args, "/"), "/")
	if len(parts) > 2 || slices.Contains(parts, "") {
		return Ref{}, fmt.Errorf("%q is not one type or object: write it like deploy/web -n shop", strings.Join(args, " "))
	}
	if strings.Contains(parts[0], ",") {
		return Ref{}, errors.New("give one type, or none for all")
	}
	return Ref{Type: strings.ToLower(parts[0]), Namespace: namespace, Name: strings.Join(parts[1:], "")}, nil
}

// shortNames are those of `kubectl api-resources`.
var shortNames = map[string]string{
	"cj": "cronjobs", "cm": "configmaps", "crd": "customresourcedefinitions", "crds": "customresourcedefinitions",
	"csr": "certificatesigningrequests", "deploy": "deployments", "ds": "daemonsets", "ep": "endpoints", "ev": "events",
	"hpa": "horizontalpodautoscalers", "ing": "ingresses", "ip": "ipaddresses", "limits": "limitranges", "netpol": "networkpolicies",
	"no": "nodes", "ns": "namespaces", "pc": "priorityclasses", "pdb": "poddisruptionbudgets", "po": "pods", "pv": "persistentvolumes",
	"pvc": "persistentvolumeclaims", "quota": "resourcequotas", "rc": "replicationcontrollers", "rs": "replicasets",
	"sa": "serviceaccounts", "sc": "storageclasses", "sts": "statefulsets", "svc": "services", "vac": "volumeattributesclasses",
}

// BuiltIn returns the built-in type that a lower-case word names, or "".
func BuiltIn(word string) string {
	for _, kind := range []string{Definitions, "apiservices.apiregistration.k8s.io"} {
		if Names(word, kind) {
			return kind
		}
	}
	for kind := range scheme().AllKnownTypes() {
		plural := pluralOf(kind.Kind)
		if Names(word, plural+"."+kind.Group) && scheme().Recognizes(kind.GroupVersion().WithKind(kind.Kind+"List")) {
			return plural
		}
	}
	return ""
}

// Names reports whether a lower-case word names a type, by its plural, singular or short name, or one of its aliases. The word may go
// on with the group or its beginning, or with a version and the group.
func Names(word, kind string, aliases ...string) bool {
	name, qualifier, _ := strings.Cut(word, ".")
	plural, group, _ := strings.Cut(kind, ".")
	_, afterVersion, versioned := strings.Cut(qualifier, ".")
	inGroup := strings.HasPrefix(group, qualifier) || versioned && afterVersion == group
	forms := []string{name, name + "s", pluralOf(name), shortNames[name]}
	return inGroup && (slices.Contains(forms, plural) || slices.Contains(aliases, name))
}

func pluralOf(kind string) string {
	plural, _ := meta.UnsafeGuessKindToResource(schema.GroupVersionKind{Kind: kind})
	return plural.Resource
}

// Aliases returns the other names that a CustomResourceDefinition gives its type.
func Aliases(definition *unstructured.Unstructured) []string {
	short, _, _ := unstructured.NestedStringSlice(definition.Object, "spec", "names", "shortNames")
	return append(short, Text(definition, "spec", "names", "singular"), strings.ToLower(Text(definition, "spec", "names", "kind")))
}

// Text returns a string field, or "".
func Text(o *unstructured.Unstructured, path ...string) string {
	text, _, _ := unstructured.NestedString(o.Object, path...)
	return text
}

// Package objects parses Kubernetes manifests, whether written by hand, rendered from charts or printed by `kubectl get`. It does no I/O.
package objects

import (
	"bytes"
	"errors"
	"fmt"
	"iter"
	"path"
	"slices"
	"strings"
	"unicode/utf8"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
)

// MaxFile is the maximum file size in bytes. The largest CustomResourceDefinition bundles that projects release are 4 MB. The API server
// accepts 3 MB per object, and etcd 1.5 MB.
const MaxFile = 16 << 20

// Object is one object of a file.
type Object struct {
	*unstructured.Unstructured
	File string
	Line int // where its document begins
}

// String returns the object's display name: "Deployment kube-system/coredns".
func (o Object) String() string { return Name(o.GetKind(), o.GetNamespace(), o.GetName()) }

// Name formats the display name of an object.
func Name(kind, namespace, name string) string {
	if namespace != "" {
		name = namespace + "/" + name
	}
	return kind + " " + name
}

// At returns the object's position: "addons/metrics.yaml:12".
func (o Object) At() string { return fmt.Sprintf("%s:%d", o.File, o.Line) }

// IsManifest reports whether a file name is that of a manifest. It excludes notes and files left behind by editors and desktops.
func IsManifest(name string) bool {
	base := path.Base(name)
	return !strings.HasPrefix(base, ".") && slices.Contains([]string{".yaml", ".yml", ".json"}, path.Ext(strings.TrimSuffix(base, ".tmpl")))
}

// Read returns a file's objects in order, expanding Lists in place. It reports all errors at once, as "file:line: message".
func Read(file string, text []byte) (all []Object, err error) {
	var errs []error
	for o, err := range All(file, text) {
		if err != nil {
			errs = append(errs, err)
		} else {
			all = append(all, o)
		}
	}
	return all, errors.Join(errs...)
}

// All is like Read, but decodes one document at a time. It yields each error with the zero Object.
func All(file string, text []byte) iter.Seq2[Object, error] {
	return func(yield func(Object, error) bool) {
		if len(text) > MaxFile {
			yield(Object{}, fmt.Errorf("%s: %d bytes, more than %d: split it", file, len(text), MaxFile))
			return
		}
		text := ToUTF8(text)
		if !utf8.Valid(text) {
			yield(Object{}, fmt.Errorf("%s: not UTF-8: save it in that encoding", file))
			return
		}

		namespace := defaultNamespace(text)
		for _, d := range split(text) {
			found, err := d.objects()
			if err != nil && !yield(Object{}, fmt.Errorf("%s:%w", file, err)) {
				return
			}
			for _, o := range found {
				if namespace != "" && o.GetNamespace() == "" && !slices.Contains(clusterKinds, o.GetKind()) {
					o.SetNamespace(namespace)
				}
				if !yield(Object{Unstructured: o, File: file, Line: d.line}, nil) {
					return
				}
			}
		}
	}
}

// objects returns the document's objects. Errors start with the line number in the file.
func (d document) objects() ([]*unstructured.Unstructured, error) {
	content, err := d.decode()
	if err != nil {
		return nil, err
	}
	found, err := flatten(content)
	if err != nil {
		err = fmt.Errorf("%d: %w", d.line, err)
	}
	return found, err
}

// NamespaceLine, followed by a name, is a file's first line that gives its objects a namespace, unless they have one. `helm install`
// does that for a chart's objects, but `helm template` does not.
const NamespaceLine = "# rekindle/namespace: "

// clusterKinds are the usual kinds without a namespace. The list only keeps their names short: a master drops the namespace of any kind
// that has none.
var clusterKinds = []string{
	"Namespace", "CustomResourceDefinition", "ClusterRole", "ClusterRoleBinding", "PersistentVolume", "StorageClass", "CSIDriver",
	"PriorityClass", "RuntimeClass", "IngressClass", "APIService", "MutatingWebhookConfiguration", "ValidatingWebhookConfiguration",
}

func defaultNamespace(text []byte) string {
	rest, ok := bytes.CutPrefix(text, []byte(NamespaceLine))
	if !ok {
		return ""
	}
	name, _, _ := bytes.Cut(rest, []byte("\n"))
	return string(bytes.TrimSpace(name))
}

// flatten validates and returns a document's object, or the items of its List.
func flatten(content map[string]any) (all []*unstructured.Unstructured, err error) {
	o := &unstructured.Unstructured{Object: content}
	items, isList := content["items"].([]any)
	if !isList || !strings.HasSuffix(o.GetKind(), "List") {
		if len(content) == 0 {
			return nil, nil
		}
		return []*unstructured.Unstructured{clean(o)}, check(o)
	}
	var errs []error
	for i, item := range items {
		one, ok := item.(map[string]any)
		if !ok {
			errs = append(errs, fmt.Errorf("items[%d] is not an object", i))
			continue
		}
		if kind := strings.TrimSuffix(o.GetKind(), "List"); kind != "" && one["kind"] == nil && one["apiVersion"] == nil {
			one["apiVersion"], one["kind"] = o.GetAPIVersion(), kind // the API server leaves them out of a PodList's items
		}
		found, err := flatten(one)
		if err != nil {
			err = fmt.Errorf("items[%d]: %w", i, err)
		}
		all, errs = append(all, found...), append(errs, err)
	}
	return all, errors.Join(errs...)
}

// check verifies that an object has the fields required to apply it.
func check(o *unstructured.Unstructured) error {
	version, err := schema.ParseGroupVersion(o.GetAPIVersion())
	switch {
	case o.GetAPIVersion() == "":
		return errors.New("no apiVersion: is this a Kubernetes object?")
	case err != nil:
		return fmt.Errorf("apiVersion %q: write VERSION or GROUP/VERSION", o.GetAPIVersion())
	case version.Version == "":
		return fmt.Errorf("apiVersion %q has no version", o.GetAPIVersion())
	case o.GetKind() == "":
		return errors.New("no kind")
	case o.GetName() == "" && o.GetGenerateName() != "":
		return fmt.Errorf("%s: generateName creates a new object each time: give it a name", o.GetKind())
	case o.GetName() == "":
		return fmt.Errorf("%s: no metadata.name", o.GetKind())
	}
	return nil
}

// clean drops server-populated fields, which the API server rejects or misinterprets in an apply.
func clean(o *unstructured.Unstructured) *unstructured.Unstructured {
	for _, field := range []string{"managedFields", "resourceVersion", "uid", "creationTimestamp", "generation", "selfLink"} {
		unstructured.RemoveNestedField(o.Object, "metadata", field)
	}
	return o
}

package undelete

import (
	"context"
	"maps"
	"reflect"
	"regexp"
	"slices"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
)

var (
	unknownField = regexp.MustCompile(`unknown field "([^"]+)"`)
	listIndex    = regexp.MustCompile(`\[\d+\]`)
)

// unknownFields asks the API server which fields of a custom resource its definition lacks. The server checks that before admission, so
// the namespace need not exist. Any other refusal is left to the real request.
func (c *Cluster) unknownFields(ctx context.Context, o *Object) (fields []string) {
	next, _ := fresh(o)
	delete(next.Object, "status")
	r, err := c.resource(ctx, next.GroupVersionKind(), o.Namespace)
	if err == nil {
		_, err = r.Create(ctx, next, metav1.CreateOptions{DryRun: []string{metav1.DryRunAll}, FieldValidation: metav1.FieldValidationStrict})
	}
	if !apierrors.IsBadRequest(err) {
		return nil
	}

	for _, match := range unknownField.FindAllStringSubmatch(err.Error(), -1) {
		fields = append(fields, listIndex.ReplaceAllString(match[1], "[]"))
	}
	return slices.Compact(slices.Sorted(slices.Values(fields)))
}

// dropped returns the fields that were sent and are not in the answer, apart from the status. A definition, a feature gate or a webhook
// can drop them. The items of a list count together, since admission may add some.
func dropped(sent, got *unstructured.Unstructured) (fields []string) {
	wanted, kept := paths{}, paths{}
	wanted.add("", "", sent.Object)
	kept.add("", "", got.Object)

	for _, path := range slices.Sorted(maps.Keys(wanted)) {
		_, has := kept[path]
		_, hasParent := kept[wanted[path].parent]
		isStatus := strings.HasPrefix(path+".", ".status.")
		if !has && hasParent && wanted[path].matters && !isStatus {
			fields = append(fields, path[1:])
		}
	}
	return fields
}

// paths lists an object's fields, such as ".spec.ports[].name".
type paths map[string]field

type field struct {
	parent  string
	matters bool // it holds more than zero values, which the API server may leave out
}

func (p paths) add(path, parent string, value any) (matters bool) {
	switch value := value.(type) {
	case nil:
	case map[string]any:
		for name, below := range value {
			matters = p.add(path+"."+name, path, below) || matters
		}
	case []any:
		for _, item := range value {
			matters = p.add(path+"[]", path, item) || matters
		}
	default:
		matters = !reflect.ValueOf(value).IsZero()
	}

	p[path] = field{parent: parent, matters: matters || p[path].matters}
	return matters
}

package addons

import (
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
)

// yield removes from o the conflicting fields that other managers may keep, and returns their names. These are the replica count, if an
// autoscaler or `kubectl scale` set it; a blank that a controller has filled in; and any field of a built-in add-on, because operators edit
// CoreDNS in the cluster.
func yield(o *unstructured.Unstructured, conflict error, builtin bool) (fields []string, err error) {
	var status apierrors.APIStatus
	if !errors.As(conflict, &status) || status.Status().Details == nil {
		return nil, conflict
	}
	for _, cause := range status.Status().Details.Causes {
		parent, name := locate(o.Object, cause.Field)
		filledIn := parent != nil && isBlank(parent[name]) && !byTool.MatchString(cause.Message)
		yields := builtin || filledIn || belongsToOthers(cause)
		if cause.Type != metav1.CauseTypeFieldManagerConflict || !yields {
			continue
		}
		if parent == nil && builtin {
			return nil, conflict
		}

		delete(parent, name)
		who := strings.TrimPrefix(cause.Message, "conflict with ")
		fields = append(fields, fmt.Sprintf("%s (%s)", cause.Field, who))
	}
	if builtin && len(fields) == 0 {
		return nil, conflict
	}
	return fields, nil
}

// byTool matches a conflict with a person's tool, or with one that has installed the add-on before.
var byTool = regexp.MustCompile(`^conflict with "(kubectl|helm|kops|kubeadm|k9s|before-first-apply)`)

// isBlank reports whether a value only holds a place. Kubebuilder's caBundle is a line break in base64.
func isBlank(value any) bool {
	switch value := value.(type) {
	case string:
		return value == "" || value == "Cg=="
	case []any:
		return len(value) == 0
	}
	return value == nil
}

// belongsToOthers reports whether a field of any add-on is another manager's to set. Istio ships its webhook with failurePolicy Ignore,
// and istiod changes that once it answers.
func belongsToOthers(cause metav1.StatusCause) bool {
	byIstio := strings.HasSuffix(cause.Field, ".failurePolicy") && strings.Contains(cause.Message, `"pilot-discovery"`)
	return byIstio || strings.Contains(cause.Message, `with subresource "scale"`)
}

// locate finds the field at a path as the API server writes it: `.spec.template.spec.containers[name="coredns"].image`. parent is nil
// if there is none. Names may have dots in them, so the path is compared rather than split.
func locate(value any, path string) (parent map[string]any, name string) {
	switch value := value.(type) {
	case map[string]any:
		for key, below := range value {
			rest, ok := strings.CutPrefix(path, "."+key)
			if ok && rest == "" {
				return value, key
			}
			if ok && parent == nil && strings.ContainsAny(rest[:1], ".[") {
				parent, name = locate(below, rest)
			}
		}
	case []any:
		for _, item := range value {
			if rest, ok := strings.CutPrefix(path, keyOf(item, path)); ok && rest != path && parent == nil {
				parent, name = locate(item, rest)
			}
		}
	}
	return parent, name
}

// keyOf returns the prefix that path would have if it selected this list item, using the same key fields as path.
func keyOf(item any, path string) string {
	fields, ok := item.(map[string]any)
	inside, _, closed := strings.Cut(strings.TrimPrefix(path, "["), "]")
	if !ok || !closed {
		return ""
	}
	var keys []string
	for pair := range strings.SplitSeq(inside, ",") {
		name, _, _ := strings.Cut(pair, "=")
		text, err := json.Marshal(fields[name])
		if err != nil {
			return ""
		}
		keys = append(keys, name+"="+string(text))
	}
	return "[" + strings.Join(keys, ",") + "]"
}

package nodecontroller

import (
	"encoding/json"

	corev1 "k8s.io/api/core/v1"
)

// Annotated decodes an annotation. A malformed one counts as absent, so it gets rewritten.
func Annotated[T any](node *corev1.Node, name string) *T {
	text, ok := node.Annotations[name]
	value := new(T)
	if !ok || json.Unmarshal([]byte(text), value) != nil {
		return nil
	}
	return value
}

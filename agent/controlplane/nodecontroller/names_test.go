package nodecontroller

import "testing"

// Kubelets, operators and agents of other releases use these names.
func TestNames(t *testing.T) {
	for got, want := range map[string]string{
		taintUninitialised:    "node.cloudprovider.kubernetes.io/uninitialized",
		TagsApplied:           "rekindle/tags-applied",
		AnnotationReplace:     "rekindle/replace",
		AnnotationReplacement: "rekindle/replacement",
	} {
		if got != want {
			t.Errorf("got the name %q, want %q", got, want)
		}
	}
}

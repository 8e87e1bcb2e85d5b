package check

import (
	"encoding/base64"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"rekindle/agent/config"
	"rekindle/agent/controlplane/addons/objects"
	"rekindle/agent/plan/served"
)

// refused warns of an object that the API server would refuse.
func (c *checker) refused(o objects.Object, api served.API) {
	why, remedy := api.Refuses(o.GroupVersionKind())
	if dataSize(o) > corev1.MaxSecretSize {
		why, remedy = "Kubernetes takes at most 1 MiB of data", "split it"
	}
	if why != "" {
		c.add(Finding{Problem: config.Problem{File: o.File, Line: o.Line, Column: 1, Message: o.String() + ": " + why, Remedy: remedy, Warning: true}})
	}
}

// dataFields says for each field of a ConfigMap or a Secret whether its values are in base64.
var dataFields = map[string]map[string]bool{
	"ConfigMap": {"data": false, "binaryData": true},
	"Secret":    {"data": true, "stringData": false},
}

func dataSize(o objects.Object) (size int) {
	for field, encoded := range dataFields[o.GetKind()] {
		data, _, _ := unstructured.NestedStringMap(o.Object, field)
		for _, value := range data {
			if encoded {
				size += base64.StdEncoding.DecodedLen(len(value))
			} else {
				size += len(value)
			}
		}
	}
	return size
}

package objects

import (
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
)

// upgradeDefinition converts a CustomResourceDefinition to v1. API servers store v1beta1, which they no longer serve. There, what all
// versions share stands once (apiextensions-apiserver, pkg/apis/apiextensions/v1/conversion.go).
func upgradeDefinition(o *unstructured.Unstructured) {
	o.SetAPIVersion("apiextensions.k8s.io/v1")
	spec, _ := o.Object["spec"].(map[string]any)
	delete(spec, "version")
	move(spec, "validation", spec, "schema")

	for _, field := range []string{"schema", "subresources", "additionalPrinterColumns", "selectableFields"} {
		for _, version := range Items(spec["versions"]) {
			if spec[field] != nil {
				version[field] = runtime.DeepCopyJSONValue(spec[field])
			}
		}
		delete(spec, field)
	}
	for _, version := range Items(spec["versions"]) {
		for _, column := range Items(version["additionalPrinterColumns"]) {
			move(column, "JSONPath", column, "jsonPath")
		}
	}

	if conversion, _ := spec["conversion"].(map[string]any); conversion["strategy"] == "Webhook" {
		webhook := map[string]any{}
		move(conversion, "webhookClientConfig", webhook, "clientConfig")
		move(conversion, "conversionReviewVersions", webhook, "conversionReviewVersions")
		conversion["webhook"] = webhook
	}
}

func move(from map[string]any, old string, to map[string]any, name string) {
	if value, has := from[old]; has {
		delete(from, old)
		to[name] = value
	}
}

// Items returns the maps in a field that is a list. They are not copies.
func Items(field any) (all []map[string]any) {
	list, _ := field.([]any)
	for _, item := range list {
		if m, ok := item.(map[string]any); ok {
			all = append(all, m)
		}
	}
	return all
}

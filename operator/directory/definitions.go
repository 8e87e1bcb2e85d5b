package directory

import (
	"bytes"
	"slices"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"rekindle/agent/controlplane/addons/objects"
)

// definedKinds returns GROUP/VERSION and GROUP/VERSION/Kind for the definitions in the add-ons that the walk has passed. Masters apply
// those first, so `helm install` would tell them to a chart.
func (d *Directory) definedKinds() (all []string) {
	for _, name := range d.Addons() {
		if _, read := d.definitions[name]; !read {
			data, _ := d.readFile(name) // a check reports the error
			d.definitions[name] = kindsDefinedIn(name, data)
		}
		all = append(all, d.definitions[name]...)
	}
	slices.Sort(all)
	return slices.Compact(all)
}

func kindsDefinedIn(name string, text []byte) (all []string) {
	const definition = "CustomResourceDefinition"
	if !bytes.Contains(objects.ToUTF8(text), []byte(definition)) {
		return nil
	}

	for o, err := range objects.All(name, text) {
		if err != nil || o.GetKind() != definition {
			continue
		}
		group, _, _ := unstructured.NestedString(o.Object, "spec", "group")
		kind, _, _ := unstructured.NestedString(o.Object, "spec", "names", "kind")
		listed, _, _ := unstructured.NestedFieldNoCopy(o.Object, "spec", "versions")
		versions, _ := listed.([]any)
		for _, item := range versions {
			version, _ := item.(map[string]any)
			if number, _ := version["name"].(string); version["served"] == true {
				all = append(all, group+"/"+number, group+"/"+number+"/"+kind)
			}
		}
	}
	return all
}

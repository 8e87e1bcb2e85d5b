package objects

import (
	"testing"

	"github.com/google/go-cmp/cmp"
	"sigs.k8s.io/yaml"
)

func TestParseKey(t *testing.T) {
	for key, want := range map[string]string{
		"/registry/deployments/shop/web":        "deployments/web -n shop",
		"/registry/services/specs/shop/web":     "services/web -n shop",
		"/registry/services/endpoints/shop/web": "endpoints/web -n shop",
		"/registry/minions/i-1":                 "nodes/i-1",
		"/registry/example.com/widgets/shop/a":  "widgets.example.com/a -n shop",
		"/registry/example.com/services/a":      "services.example.com/a",
		"/registry/health":                      "",
		"/calico/ipam/a":                        "",
	} {
		if got, ok := ParseKey("/registry/", key); ok != (want != "") || ok && got.String() != want {
			t.Errorf("%s: got %q, %t; want %q", key, got, ok, want)
		}
	}
}

func TestBuiltIn(t *testing.T) {
	for word, want := range map[string]string{
		"deploy": "deployments", "deployment.apps": "deployments", "deployments.v1.apps": "deployments", "ingress": "ingresses",
		"networkpolicy": "networkpolicies", "endpoints": "endpoints", "crd": Definitions, "role.rbac": "roles",
		"services.serving.knative.dev": "", "networkpolicies.crd.projectcalico.org": "", "status": "", "widget": "", "": "",
	} {
		if got := BuiltIn(word); got != want {
			t.Errorf("%q: got %q, want %q", word, got, want)
		}
	}
	for short := range shortNames {
		if BuiltIn(short) == "" {
			t.Errorf("%s names no type", short)
		}
	}
}

const storedDefinition = `{"kind": "CustomResourceDefinition", "apiVersion": "apiextensions.k8s.io/v1beta1", "spec": {
	"version": "v1", "validation": {"openAPIV3Schema": {"type": "object"}},
	"versions": [{"name": "v1"}, {"name": "v2", "additionalPrinterColumns": [{"JSONPath": ".a"}]}],
	"conversion": {"strategy": "Webhook", "webhookClientConfig": {"url": "u"}, "conversionReviewVersions": ["v1"]}}}`

func TestDefinitionsBecomeV1(t *testing.T) {
	var want map[string]any
	if err := yaml.Unmarshal([]byte(`{kind: CustomResourceDefinition, apiVersion: apiextensions.k8s.io/v1, spec: {
 versions: [{name: v1, schema: &s {openAPIV3Schema: {type: object}}}, {name: v2, schema: *s, additionalPrinterColumns: [{jsonPath: .a}]}],
 conversion: {strategy: Webhook, webhook: {clientConfig: {url: u}, conversionReviewVersions: [v1]}}}}`), &want); err != nil {
		t.Fatal(err)
	}

	got, err := Decode([]byte(storedDefinition))
	if err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(want, got.Object); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}

func FuzzDecode(f *testing.F) {
	for _, seed := range []string{
		storedDefinition, `{"kind": "X", "apiVersion": "apiextensions.k8s.io/v1beta1"}`, "k8s\x00",
		"k8s\x00\x0a\x09\x0a\x02v1\x12\x03Pod\x12\x00", "k8s\x00\x0a\x09\x0a\x02v9\x12\x03Pod\x12\x00",
	} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, value []byte) {
		if o, err := Decode(value); err == nil && o.GetKind() == "" {
			t.Errorf("%q gives an object without a kind", value)
		}
	})
}

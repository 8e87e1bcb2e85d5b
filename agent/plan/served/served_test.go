package served

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"k8s.io/apimachinery/pkg/runtime/schema"

	"rekindle/agent/config"
)

func TestEveryMinorHasItsKinds(t *testing.T) {
	for minor := config.OldestMinor; minor <= config.NewestMinor; minor++ {
		all := By(fmt.Sprintf("1.%d.0", minor), "").Capabilities()
		for _, want := range []string{"v1/Pod", "policy/v1", "policy/v1/PodDisruptionBudget", "storage.k8s.io/v1/VolumeAttributesClass"} {
			if !slices.Contains(all, want) {
				t.Errorf("1.%d lacks %s: run kinds.sh", minor, want)
			}
		}
		if text := strings.Join(all, " "); strings.Contains(text, "beta") || strings.Contains(text, "alpha") {
			t.Errorf("1.%d has versions that are off by default: %s", minor, text)
		}
	}
}

func TestRefuses(t *testing.T) {
	const admission, policy = "admissionregistration.k8s.io/", "MutatingAdmissionPolicy"
	for _, test := range []struct{ version, switches, api, kind, remedy string }{
		{"1.37.0", "", "apps/v1", "Deployment", ""},
		{"1.37.0", "", "gateway.networking.k8s.io/v1beta1", "Gateway", ""},
		{"1.37.0", "", "extensions/v1beta1", "Ingress", "convert it to networking.k8s.io/v1"},
		{"1.37.0", "", "autoscaling/v2beta2", "HorizontalPodAutoscaler", "convert it to autoscaling/v2"},
		{"1.37.0", "", "policy/v1beta1", "PodSecurityPolicy", "remove"},
		{"1.36.0", "", admission + "v1", policy, ""},
		{"1.34.0", "", admission + "v1", policy, "remove"},
		{"1.34.0", "", admission + "v1beta1", policy, "runtime-config"},
		{"1.34.0", "api/beta=true", admission + "v1beta1", policy, ""},
		{"1.34.0", "api/all=true," + admission + "v1beta1=false", admission + "v1beta1", policy, "v1alpha1"},
	} {
		why, remedy := By(test.version, test.switches).Refuses(schema.FromAPIVersionAndKind(test.api, test.kind))
		if !strings.Contains(remedy, test.remedy) || (why == "") != (test.remedy == "") {
			t.Errorf("%+v: got %q (%s)", test, why, remedy)
		}
	}
}

package machine

import (
	"strings"
	"testing"

	"rekindle/agent/config"
	"rekindle/agent/plan"
)

func TestOnlyRegistriesInUseAreTried(t *testing.T) {
	mirrors := []config.Mirror{{URL: "https://mirror"}}
	for name, c := range map[string]struct {
		registry config.Registry
		assets   []plan.Asset
		want     string
	}{
		"another registry":    {registry: config.Registry{Host: "corp"}, want: "https://corp/v2/ https://own/v2/"},
		"images in the store": {registry: config.Registry{Host: "_default"}, assets: []plan.Asset{{Path: plan.ImagesDir + "/a.tar"}}},
		"its mirror":          {registry: config.Registry{Host: "own", Mirrors: mirrors}, want: "https://mirror"},
		"a mirror of all":     {registry: config.Registry{Host: "_default", Mirrors: mirrors}, want: "https://mirror"},
		"its server":          {registry: config.Registry{Host: "own", Server: "https://server"}, want: "https://server"},
	} {
		var cfg config.Config
		cfg.Kubernetes.ImageRepository, cfg.Containerd.Registries = "own/k8s", []config.Registry{c.registry}
		if got := strings.Join(registriesOf(&cfg, &plan.Plan{Assets: c.assets}), " "); got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

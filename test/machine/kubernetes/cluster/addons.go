package cluster

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"

	"rekindle/test/machine/kubernetes/images"
	"rekindle/test/machine/kubernetes/release"
)

// addons adds the metrics server to the store's addons/, as docs/reference/addons.md describes, and builds its image.
func addons(ctx context.Context, o Options, p release.Programs) error {
	from, err := p.MetricsServerManifests(ctx)
	if err != nil {
		return err
	}
	manifest, err := exec.CommandContext(ctx, p.Path("kubectl"), "kustomize", from).Output()
	if err != nil {
		return fmt.Errorf("kubectl kustomize: %w", err)
	}
	dir := filepath.Join(o.assets(), "addons")
	layer, err := images.Programs(p.Dir, "metrics-server")
	if err != nil {
		return err
	}
	return errors.Join(os.MkdirAll(dir, 0o755), os.WriteFile(filepath.Join(dir, "metrics-server.yaml"), manifest, 0o644),
		images.Write(o.image("minion/metrics-server.tar"), images.Image{
			Tags:  []string{"registry.k8s.io/metrics-server/metrics-server:v" + p.MetricsServer},
			Layer: layer, Entrypoint: []string{"/usr/local/bin/metrics-server"}, User: "65534",
		}))
}

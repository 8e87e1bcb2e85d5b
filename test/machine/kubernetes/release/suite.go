package release

import (
	"context"
	"path/filepath"
)

// BuildSuite builds Kubernetes' end-to-end tests, ginkgo to run them in parallel, and the binary for the nonewprivs image. module is the
// directory of the test module.
func (p Programs) BuildSuite(ctx context.Context, module string) error {
	source, err := sources(ctx, filepath.Join(module, "machine", "kubernetes", "programs"), filepath.Join(p.Dir, "source"), p.Kubernetes)
	if err != nil {
		return err
	}
	small := "-s -w"
	stamp := small + " " + p.stamp() // the tests compare their version with the server's
	if err := p.build(ctx, "ginkgo", source, "build", "-ldflags", small, "github.com/onsi/ginkgo/v2/ginkgo"); err != nil {
		return err
	}
	if err := p.build(ctx, "nnp", source, "build", "-ldflags", small, "k8s.io/kubernetes/test/images/nonewprivs"); err != nil {
		return err
	}
	return p.build(ctx, "e2e.test", source, "test", "-c", "-vet=off", "-ldflags", stamp, "k8s.io/kubernetes/test/e2e")
}

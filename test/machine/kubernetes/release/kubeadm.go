package release

import (
	"context"
	"path/filepath"
)

// BuildKubeadm builds kubeadm. Its module must have the same version of Kubernetes as that of the other programs.
func (p Programs) BuildKubeadm(ctx context.Context, module string) error {
	source := filepath.Join(module, "machine", "kubernetes", "kubeadm")
	return p.build(ctx, "kubeadm", source, "build", "-ldflags", "-s -w "+p.stamp(), "k8s.io/kubernetes/cmd/kubeadm")
}

package release

import (
	"context"
	"path/filepath"
)

// BuildNetworkPolicies builds kube-network-policies. The binary is named netpol, as in the upstream image that users install. manifest is
// the path of the upstream install.yaml.
func (p Programs) BuildNetworkPolicies(ctx context.Context, module string) (version, manifest string, err error) {
	const project = "sigs.k8s.io/kube-network-policies"
	source := filepath.Join(module, "machine", "kubernetes", "networkpolicies")
	version, dir, err := download(ctx, source, project)
	if err != nil {
		return "", "", err
	}
	err = p.build(ctx, "netpol", source, "build", "-ldflags", "-s -w", project+"/cmd")
	return version, filepath.Join(dir, "install.yaml"), err
}

package release

import (
	"context"
	"path/filepath"
)

// BuildCloudController builds the AWS cloud controller manager. A separate module pins its version, because a shared one would change the
// dependencies that Kubernetes is built with. manifests is the directory of the upstream example.
func (p Programs) BuildCloudController(ctx context.Context, module string) (version, manifests string, err error) {
	lock, err := p.lock()
	if err != nil {
		return "", "", err
	}
	defer lock.Close()

	const project = "k8s.io/cloud-provider-aws"
	source := filepath.Join(module, "machine", "kubernetes", "cloudcontroller")
	version, dir, err := download(ctx, source, project)
	if err != nil {
		return "", "", err
	}
	const name = "aws-cloud-controller-manager"
	err = p.build(ctx, name, source, "build", "-ldflags", "-s -w", project+"/cmd/"+name)
	return version, filepath.Join(dir, "examples", "existing-cluster", "base"), err
}

// ECRProvider is the kubelet's credential provider for ECR.
const ECRProvider = "ecr-credential-provider"

// BuildECRProvider builds it from the cloud controller's module.
func (p Programs) BuildECRProvider(ctx context.Context, module string) error {
	source := filepath.Join(module, "machine", "kubernetes", "cloudcontroller")
	return p.build(ctx, ECRProvider, source, "build", "-ldflags", "-s -w", "k8s.io/cloud-provider-aws/cmd/"+ECRProvider)
}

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

// controller names the binary, the image and the add-on of the AWS cloud controller manager.
const controller = "aws-cloud-controller-manager"

// kustomization patches the upstream example as an operator would, with the version and the IP families for dual-stack nodes. It also sets
// the fake region's endpoint.
const kustomization = `resources: [base]
images: [{name: %[1]s, newTag: v%[2]s}]
configMapGenerator:
- name: cloud-config
  namespace: kube-system
  literals: ["cloud.conf=[Global]\nNodeIPFamilies=ipv4\nNodeIPFamilies=ipv6"]
patches:
- target: {kind: DaemonSet}
  patch: |
    - op: add
      path: /spec/template/spec/containers/0/env
      value:
      - {name: AWS_ENDPOINT_URL_EC2, value: "http://10.61.0.1:4566"}
      - {name: AWS_ENDPOINT_URL_ELASTIC_LOAD_BALANCING, value: "http://10.61.0.1:4566"}
    - op: add
      path: /spec/template/spec/containers/0/args/-
      value: --cloud-config=/etc/cloud/cloud.conf
    - op: add
      path: /spec/template/spec/containers/0/volumeMounts
      value: [{name: config, mountPath: /etc/cloud}]
    - op: add
      path: /spec/template/spec/volumes
      value: [{name: config, configMap: {name: cloud-config}}]
`

// cloudController builds the add-on, as docs/reference/addons.md describes, and its image. chooseController adds them to the assets.
func cloudController(ctx context.Context, o Options, p release.Programs) error {
	if !o.CloudController {
		return nil
	}
	version, manifests, err := p.BuildCloudController(ctx, o.Module)
	if err != nil {
		return err
	}
	const image = "registry.k8s.io/provider-aws/cloud-controller-manager"
	dir := filepath.Join(o.Dir, "cloudcontroller")
	if err := errors.Join(os.CopyFS(filepath.Join(dir, "base"), os.DirFS(manifests)),
		os.WriteFile(filepath.Join(dir, "kustomization.yaml"), fmt.Appendf(nil, kustomization, image, version), 0o644)); err != nil {
		return err
	}
	manifest, err := exec.CommandContext(ctx, p.Path("kubectl"), "kustomize", dir).Output()
	if err != nil {
		return fmt.Errorf("kubectl kustomize: %w", err)
	}
	layer, err := images.Programs(p.Dir, controller)
	if err != nil {
		return err
	}
	return errors.Join(os.WriteFile(filepath.Join(dir, controller+".yaml"), manifest, 0o644),
		images.Write(filepath.Join(dir, controller+".tar"), images.Image{
			Tags: []string{image + ":v" + version}, Layer: layer, Entrypoint: []string{"/usr/local/bin/" + controller},
		}))
}

// chooseController adds the cloud controller to the assets or removes it, according to o.CloudController.
func (o Options) chooseController() error {
	var errs []error
	for from, to := range map[string]string{
		controller + ".yaml": filepath.Join(o.assets(), "addons", controller+".yaml"), controller + ".tar": o.image("master/" + controller + ".tar"),
	} {
		errs = append(errs, os.RemoveAll(to))
		if o.CloudController {
			errs = append(errs, os.MkdirAll(filepath.Dir(to), 0o755), copyFile(filepath.Join(o.Dir, "cloudcontroller", from), to))
		}
	}
	return errors.Join(errs...)
}

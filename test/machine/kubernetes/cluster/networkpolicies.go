package cluster

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"

	"rekindle/test/machine/kubernetes/images"
	"rekindle/test/machine/kubernetes/release"
)

// netpolImage matches the image in the install.yaml of kube-network-policies. The file may still name the previous release's image.
var netpolImage = regexp.MustCompile(`(image: )(registry\.k8s\.io/networking/kube-network-policies):\S+`)

// networkPolicies adds the add-on that enforces NetworkPolicies, and its image, to the assets (see docs/reference/addons.md).
func networkPolicies(ctx context.Context, o Options, p release.Programs) error {
	if !o.NetworkPolicies {
		return nil
	}
	version, install, err := p.BuildNetworkPolicies(ctx, o.Module)
	if err != nil {
		return err
	}
	manifest, err := os.ReadFile(install)
	if err != nil {
		return err
	}
	found := netpolImage.FindSubmatch(manifest)
	if found == nil {
		return fmt.Errorf("%s names no image", install)
	}
	manifest = netpolImage.ReplaceAll(manifest, []byte("${1}${2}:v"+version))
	layer := images.NewLayer()
	return errors.Join(
		os.MkdirAll(filepath.Join(o.assets(), "addons"), 0o755),
		os.WriteFile(filepath.Join(o.assets(), "addons", "kube-network-policies.yaml"), manifest, 0o644),
		layer.Add("usr/bin/netpol", p.Path("netpol")),
		images.Write(o.image("kube-network-policies.tar"), images.Image{
			Tags: []string{string(found[2]) + ":v" + version}, Layer: layer, Command: []string{"/bin/netpol"},
		}),
	)
}

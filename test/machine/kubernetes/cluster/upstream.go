package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"

	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"

	"rekindle/agent/config"
	"rekindle/test/fake/internet"
	"rekindle/test/machine/kubernetes/release"
)

// addonsYAML lets pods pull from the store, as `rekindle init` does. The images that it skips are built into the store.
const addonsYAML = `images:
  onDemand: true
  skip: [registry.k8s.io/kube-apiserver, registry.k8s.io/kube-controller-manager, registry.k8s.io/kube-scheduler, registry.k8s.io/kube-proxy,
    registry.k8s.io/etcd, registry.k8s.io/pause, registry.k8s.io/coredns/coredns, registry.k8s.io/metrics-server/metrics-server]
`

func (o Options) upstreamPath(name string) string { return filepath.Join(o.Dir, "upstream", name) }

// checkAddons finds the mistakes in Options.Addons that would otherwise show only after the builds.
func (o Options) checkAddons() error {
	for _, addon := range o.Addons {
		project, known := upstreams[addon]
		if !known {
			return fmt.Errorf("there is no add-on %q: choose among %v", addon, slices.Sorted(maps.Keys(upstreams)))
		}
		if _, err := exec.LookPath("helm"); err != nil && project.chart.module != "" {
			return fmt.Errorf("the add-on %s has a chart: install helm, and put it in PATH", addon)
		}
	}
	return nil
}

// buildUpstreams makes the images of Options.Addons, and copies their charts. It needs the network.
func buildUpstreams(ctx context.Context, o Options, trees []string) error {
	for _, addon := range o.Addons {
		project := upstreams[addon]
		err := errors.Join(os.MkdirAll(o.upstreamPath(""), 0o755), project.chart.copyTo(ctx, o.upstreamPath(addon)))
		for _, i := range project.images {
			err = errors.Join(err, i.write(ctx, o.upstreamPath(i.Name+".tar"), trees))
		}
		if err != nil {
			return fmt.Errorf("%s: %w", addon, err)
		}
	}
	return nil
}

func (c chartSource) copyTo(ctx context.Context, dir string) error {
	if c.module == "" {
		return nil
	}
	source, err := release.Source(ctx, c.module)
	if err == nil {
		err = os.CopyFS(dir, os.DirFS(filepath.Join(source, c.dir)))
	}
	if err == nil && c.crds != "" {
		err = os.CopyFS(filepath.Join(dir, "crds"), os.DirFS(filepath.Join(source, c.crds)))
	}
	return err
}

// serveUpstreams serves the images and charts of Options.Addons under their real names.
func serveUpstreams(ctx context.Context, o Options) (*internet.Internet, error) {
	i, err := internet.Open(ctx, o.Dir)
	if err != nil {
		return nil, err
	}
	for _, host := range []string{"public.ecr.aws", "registry.k8s.io", "quay.io", chinaECR} {
		i.Registry(host)
	}
	etcd := cmp.Or(o.Versions.Etcd, config.Default().Etcd.Version)
	err = i.PublishTools(internet.Releases(o.Versions.Kubernetes, etcd, runtime.GOARCH)["etcd-release/v"+etcd+"/linux/"+runtime.GOARCH])

	for _, addon := range o.Addons {
		err = errors.Join(err, upstreams[addon].publish(ctx, o, addon, i))
	}
	if err != nil {
		return nil, errors.Join(err, i.Close())
	}
	return i, nil
}

func (u upstream) publish(ctx context.Context, o Options, addon string, i *internet.Internet) error {
	var digest v1.Hash
	for _, source := range u.images {
		err := eachImage(o.upstreamPath(source.Name+".tar"), func(tag name.Tag, image v1.Image) (err error) {
			digest, err = image.Digest()
			return errors.Join(err, i.Push(ctx, tag.Name(), image, nil))
		})
		if err != nil {
			return err
		}
	}
	if u.chart.module == "" {
		return nil
	}

	dir := o.upstreamPath(addon)
	if addon == "karpenter" {
		if err := pinImage(filepath.Join(dir, "values.yaml"), u.chart.version, digest); err != nil {
			return err
		}
	}
	pack := exec.CommandContext(ctx, "helm", "package", dir, "--version", u.chart.version, "--destination", o.upstreamPath(""))
	if out, err := pack.CombinedOutput(); err != nil {
		return fmt.Errorf("helm package: %w: %s", err, strings.TrimSpace(string(out)))
	}
	archive, err := os.ReadFile(o.upstreamPath(u.chart.name + "-" + u.chart.version + ".tgz"))
	if err != nil {
		return err
	}
	return i.PublishChart(ctx, u.chart.repository, u.chart.name, u.chart.version, archive)
}

// pinImage writes an image's tag and digest into a chart's values, as Karpenter's hack/release/common.sh does.
func pinImage(file, tag string, digest v1.Hash) error {
	values, err := os.ReadFile(file)
	if err != nil {
		return err
	}
	values = regexp.MustCompile(`(?m)^    tag: .*`).ReplaceAll(values, []byte("    tag: "+tag))
	values = regexp.MustCompile(`(?m)^    digest: .*`).ReplaceAll(values, []byte("    digest: "+digest.String()))
	return os.WriteFile(file, values, 0o644)
}

// DeskEnv returns the variables with which `rekindle mirror` reaches the projects of Options.Addons, and no other host.
func (c *Cluster) DeskEnv() []string {
	if c.upstreams == nil {
		return nil
	}
	return []string{"HTTPS_PROXY=" + c.upstreams.Proxy, "SSL_CERT_FILE=" + c.upstreams.CA, "HOME=" + c.Dir,
		"PATH=" + filepath.Dir(c.Binary) + ":" + os.Getenv("PATH")}
}

package cluster

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"rekindle/operator/directory/offline"
	lab "rekindle/test/lab/assets"
	"rekindle/test/machine/kubernetes/images"
	"rekindle/test/machine/kubernetes/release"
)

// fillBuilt builds the programs, and makes the directory to publish, with the test images and add-ons.
func fillBuilt(ctx context.Context, o Options, trees []string) error {
	p, err := o.build(ctx)
	if err == nil && o.Suite {
		err = p.BuildSuite(ctx, o.Module)
	}
	if err == nil && o.Kubeadm {
		err = p.BuildKubeadm(ctx, o.Module)
	}
	if err != nil {
		return err
	}

	if err := errors.Join(ecrProvider(ctx, o, p), cloudController(ctx, o, p), fill(ctx, o, p, trees)); err != nil {
		return err
	}
	if o.Lean {
		return errors.Join(busyboxImage(ctx, o, trees), networkPolicies(ctx, o, trees))
	}
	return errors.Join(testImages(ctx, o, p, trees), addons(ctx, o, p), networkPolicies(ctx, o, trees))
}

// ecrProvider adds the program of Options.ECR.
func ecrProvider(ctx context.Context, o Options, p release.Programs) error {
	if !o.ECR {
		return nil
	}
	to := filepath.Join(o.assets(), release.ECRProvider, "linux", o.arch(), release.ECRProvider)
	return errors.Join(p.BuildECRProvider(ctx, o.Module), copyFile(p.Path(release.ECRProvider), to))
}

// fill puts into the directory to publish the files that an operator would download. trees are the Debian layers.
func fill(ctx context.Context, o Options, p release.Programs, trees []string) error {
	arch := "linux/" + o.arch()
	v := "kubernetes/v" + p.Kubernetes + "/" + arch
	for _, dir := range []string{v, "containerd/" + arch, "runc/" + arch, "cni-plugins/" + arch, "images/" + arch + "/minion"} {
		if err := os.MkdirAll(filepath.Join(o.assets(), dir), 0o755); err != nil {
			return err
		}
	}
	if err := o.writeConfig(); err != nil {
		return err
	}
	for name, dir := range map[string]string{"kubelet": v, "kubectl": v, "runc": "runc/" + arch} {
		if o.lacks(name) {
			continue
		}
		if err := copyFile(p.Path(name), filepath.Join(o.assets(), dir, name)); err != nil {
			return err
		}
	}
	containerd := map[string]string{}
	for _, name := range []string{"containerd", "ctr", "containerd-shim-runc-v2"} {
		containerd["bin/"+name] = p.Path(name)
	}
	if err := lab.Archive(filepath.Join(o.assets(), "containerd", arch, "containerd.tar.gz"), containerd); err != nil {
		return err
	}
	plugins := map[string]string{}
	for _, name := range release.Plugins {
		plugins[name] = p.Path(name)
	}
	if err := lab.Archive(filepath.Join(o.assets(), "cni-plugins", arch, "cni-plugins.tgz"), plugins); err != nil {
		return err
	}
	return containerImages(ctx, o, p, trees)
}

// copyFile hard-links a file, or copies it if that fails.
func copyFile(from, to string) error {
	from, err := filepath.EvalSymlinks(from)
	if err = errors.Join(err, os.RemoveAll(to), os.MkdirAll(filepath.Dir(to), 0o755)); err != nil {
		return err
	}
	if err := os.Link(from, to); err == nil {
		return nil
	}
	data, err := os.ReadFile(from)
	if err != nil {
		return err
	}
	return os.WriteFile(to, data, 0o755)
}

// programLayer returns a layer with programs of one directory, and the libraries that they need.
func programLayer(p release.Programs, trees []string, names ...string) (*images.Layer, error) {
	layer, err := images.Programs(filepath.Dir(p.Path(names[0])), names...)
	if err != nil {
		return nil, err
	}
	for _, name := range names {
		err = errors.Join(err, layer.TakeLibraries(trees, p.Path(name)))
	}
	return layer, err
}

// containerImages builds the images that the roles' plans refer to.
func containerImages(ctx context.Context, o Options, p release.Programs, trees []string) error {
	wanted, err := planned(ctx, o)
	if err != nil {
		return err
	}
	single := map[string]string{"pause": "/usr/local/bin/pause", "etcd": "", "coredns": "/usr/local/bin/coredns"}
	var kubernetes []string
	for _, image := range wanted {
		name, _, _ := strings.Cut(path.Base(image), ":")
		entrypoint, ok := single[name]
		switch {
		case o.lacks(name):
			continue
		case strings.HasPrefix(name, "kube-"):
			kubernetes = append(kubernetes, image)
			continue
		case !ok:
			return fmt.Errorf("nobody here builds the image %s", image)
		}
		layer, err := programLayer(p, trees, name)
		if err != nil {
			return err
		}
		i := images.Image{Tags: []string{image}, Layer: layer, Arch: o.foreign}
		if name == "coredns" {
			i.User = "65532:65532" // nonroot, as its Dockerfile has it
			layer.AllowLowPorts(entrypoint[1:])
		}
		if entrypoint != "" {
			i.Entrypoint = []string{entrypoint}
		}
		if err := images.Write(o.image(name+".tar"), i); err != nil {
			return err
		}
	}
	if len(kubernetes) == 0 {
		return nil
	}
	// One image under several names: it is copied and unpacked once. kube-proxy calls iptables.
	names := []string{"kube-apiserver", "kube-controller-manager", "kube-scheduler", "kube-proxy"}
	layer, err := programLayer(p, trees, slices.DeleteFunc(names, o.lacks)...)
	if err != nil {
		return err
	}
	if err := layer.Take(trees, append([]string{"usr/sbin/ethtool"}, iptablesFiles(o.arch())...)...); err != nil {
		return err
	}
	return images.Write(o.image("kubernetes.tar"), images.Image{Tags: kubernetes, Layer: layer, Arch: o.foreign})
}

var imageLine = regexp.MustCompile(`(?m)^\s*(?:- )?(?:image:|sandbox =)\s*["']?([^\s"']+)`)

// planned returns the images that the master and minion plans refer to.
func planned(ctx context.Context, o Options) ([]string, error) {
	facts, err := json.Marshal(offline.Example())
	if err != nil {
		return nil, err
	}
	seen := filepath.Join(o.Dir, "facts.json")
	if err := os.WriteFile(seen, facts, 0o644); err != nil {
		return nil, err
	}
	var all []string
	for _, role := range []string{"master", "minion"} {
		out, err := exec.CommandContext(ctx, o.Binary, "plan", "--role", role, "--facts", seen, "--config", filepath.Join(o.assets(), "cluster.yaml")).Output()
		if err != nil {
			return nil, fmt.Errorf("rekindle plan: %w", err)
		}
		for _, found := range imageLine.FindAllStringSubmatch(string(out), -1) {
			all = append(all, found[1])
		}
	}
	slices.Sort(all)
	return slices.Compact(all), nil
}

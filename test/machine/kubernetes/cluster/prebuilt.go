package cluster

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"

	"rekindle/agent/config"
	"rekindle/test/machine/kubernetes/release"
)

// gathered are the directories that `rekindle mirror` fills. The operator's other files are for a cluster on AWS.
var gathered = []string{"kubernetes", "containerd", "runc", "cni-plugins", "cri-tools", release.ECRProvider, "etcd-release", "images"}

// usePrebuilt takes the programs and their versions from a directory: one that `rekindle mirror` has filled, or one with programs.
func (o *Options) usePrebuilt(dir string) error {
	o.prebuilt, o.Lean = dir, true
	text, err := os.ReadFile(filepath.Join(dir, "cluster.yaml"))
	if err != nil {
		p, err := release.Find(dir)
		o.Versions.Kubernetes = p.Kubernetes
		return err
	}

	settings := config.Resolve(config.Layer{Data: text}).Readable
	o.isMirror, o.Versions.Kubernetes, o.Versions.Etcd = true, settings.Kubernetes.Version, settings.Etcd.Version
	o.Kubernetes += ", imageRepository: " + settings.Kubernetes.ImageRepository

	if _, err := os.Stat(filepath.Join(dir, o.kubectl())); err != nil {
		return fmt.Errorf("%w: set kubernetes.version in its cluster.yaml, and run `rekindle mirror %s`", err, dir)
	}
	return nil
}

// build builds the programs that are not prebuilt.
func (o Options) build(ctx context.Context) (release.Programs, error) {
	if o.prebuilt == "" {
		return release.Build(ctx, release.Cache, o.Module, o.Versions)
	}
	p, err := release.Find(o.prebuilt)
	if err != nil {
		return p, err
	}
	p.Etcd = o.Versions.Etcd
	return p.Complete(ctx, o.Module)
}

// fillGathered makes the directory to publish. It has copies, so that a change there cannot reach the operator's files.
func fillGathered(ctx context.Context, o Options, trees []string) error {
	if o.CloudController {
		return errors.New("the cloud controller is built from source: leave out the directory of `rekindle mirror`")
	}
	if err := errors.Join(busyboxImage(ctx, o, trees), o.writeConfig()); err != nil {
		return err
	}

	fmt.Fprintln(os.Stderr, "using the programs and images in", o.prebuilt)
	for _, name := range gathered {
		from := filepath.Join(o.prebuilt, name)
		if _, err := os.Stat(from); errors.Is(err, fs.ErrNotExist) {
			continue // publish names what nodes would miss
		}
		if out, err := exec.CommandContext(ctx, "cp", "-rL", "--reflink=auto", from, o.assets()).CombinedOutput(); err != nil {
			return fmt.Errorf("%w: %s", err, out)
		}
	}
	return os.Chmod(filepath.Join(o.assets(), o.kubectl()), 0o755)
}

// programs returns the directory that has kubectl.
func (o Options) programs() string {
	if o.prebuilt != "" {
		return filepath.Join(o.assets(), filepath.Dir(o.kubectl()))
	}
	return filepath.Join(release.Cache, o.Versions.Kubernetes)
}

// kubectl returns its path in a cluster's directory.
func (o Options) kubectl() string {
	return filepath.Join("kubernetes", "v"+o.Versions.Kubernetes, "linux", runtime.GOARCH, "kubectl")
}

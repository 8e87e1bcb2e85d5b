package release

import (
	"context"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
)

// Find returns the programs in a directory, or in its bin and lib/cni, as conda has them. Kubernetes' own must be among them.
// It takes no runc, CoreDNS or etcd: conda's runc needs a newer libseccomp than the machines have, and the other two are too old.
func Find(dir string) (Programs, error) {
	p := Programs{Dir: filepath.Join(Cache, Default.Kubernetes), Versions: Default, given: map[string]string{}}
	for _, name := range slices.Concat(kubernetes, Plugins, []string{"containerd", "ctr", "containerd-shim-runc-v2"}) {
		for _, below := range []string{"lib/cni", "bin", "."} {
			if path, err := exec.LookPath(filepath.Join(dir, below, name)); err == nil {
				p.given[name] = path
			}
		}
		if p.given[name] == "" && slices.Contains(kubernetes, name) {
			return p, fmt.Errorf("%s has no program %s, and `rekindle mirror` has not filled it: see docs/tutorials/local-cluster.md", dir, name)
		}
	}

	said, err := exec.Command(p.Path("kubelet"), "--version").Output()
	if err != nil {
		return p, fmt.Errorf("%s --version: %w", p.Path("kubelet"), err)
	}
	p.Kubernetes = strings.TrimPrefix(strings.TrimSpace(string(said)), "Kubernetes v")
	return p, nil
}

// Complete builds the programs that Find has missed. It leaves out agnhost and the metrics server.
func (p Programs) Complete(ctx context.Context, module string) (Programs, error) {
	fmt.Fprintln(os.Stderr, "using the prebuilt", strings.Join(slices.Sorted(maps.Keys(p.given)), ", "))
	if err := os.MkdirAll(p.Dir, 0o755); err != nil {
		return p, err
	}
	lock, err := p.lock()
	if err != nil {
		return p, err
	}
	defer lock.Close()

	if _, p.Source, err = download(ctx, "/", "k8s.io/kubernetes@v"+Default.Kubernetes); err != nil { // for pause.c
		return p, err
	}
	return p, p.buildRuntime(ctx, module)
}

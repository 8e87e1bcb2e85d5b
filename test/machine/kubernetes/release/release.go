// Package release builds a cluster's components from their upstream Go modules: the kubelet, the control plane, kubectl, containerd, the
// CNI plugins, CoreDNS and the metrics server. The first build takes half an hour on two cores.
package release

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"rekindle/operator/mirror"
)

// Cache is the directory that keeps the programs, which take minutes to link. All clones of the repository share it.
const Cache = "/var/tmp/rekindle-machine/programs"

// Versions holds the programs' versions, without "v". An empty Etcd selects the lab's version.
type Versions struct{ Kubernetes, Etcd, Containerd, Runc, Plugins, CoreDNS, MetricsServer string }

// Default is what `make test-kubernetes` runs.
var Default = Versions{
	Kubernetes: "1.37.3", CoreDNS: "1.15.0", MetricsServer: "0.8.1",
	Containerd: mirror.Versions["containerd"], Runc: mirror.Versions["runc"], Plugins: mirror.Versions["cni-plugins"],
}

// Programs is a directory with the programs, by their usual names. Kubernetes' own are links to one binary.
type Programs struct {
	Dir    string
	Source string // the directory of Kubernetes' module
	Versions

	given map[string]string // the paths of prebuilt programs
	env   []string          // for the compiler
	cc    string            // the C compiler, if it is not gcc
}

// Path returns the path of a program.
func (p Programs) Path(name string) string { return cmp.Or(p.given[name], filepath.Join(p.Dir, name)) }

const metricsServer = "sigs.k8s.io/metrics-server"

// MetricsServerManifests returns the kustomize directory that metrics server releases are rendered from.
func (p Programs) MetricsServerManifests(ctx context.Context) (string, error) {
	_, dir, err := download(ctx, "", metricsServer+"@v"+p.MetricsServer)
	return filepath.Join(dir, "manifests/overlays/release"), err
}

// kubernetes lists the names of the multi-call binary in ../programs.
var kubernetes = []string{"kubelet", "kubectl", "kube-apiserver", "kube-controller-manager", "kube-scheduler", "kube-proxy"}

// Plugins are the CNI plugins that the agent's pod networks use.
var Plugins = []string{"ptp", "host-local", "loopback", "portmap"}

// Build builds the programs below dir. module is the directory of the test module.
func Build(ctx context.Context, dir, module string, v Versions) (Programs, error) {
	dir, err := filepath.Abs(filepath.Join(dir, v.Kubernetes))
	if err != nil {
		return Programs{}, err
	}
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return Programs{}, err
	}
	p := Programs{Dir: dir, Versions: v}
	lock, err := p.lock()
	if err != nil {
		return p, err
	}
	defer lock.Close()

	source, err := sources(ctx, filepath.Join(module, "machine", "kubernetes", "programs"), filepath.Join(dir, "source"), v.Kubernetes)
	if err != nil {
		return p, err
	}
	stamp := v.stamp()
	if err := p.build(ctx, "kubernetes", source, "build", "-ldflags", "-s -w "+stamp, "."); err != nil {
		return p, err
	}
	if err := p.build(ctx, "agnhost", source, "build", "-ldflags", "-s -w", "k8s.io/kubernetes/test/images/agnhost"); err != nil {
		return p, err
	}
	if p.Source, err = v.kubernetesDir(ctx, source); err != nil {
		return p, err
	}
	for _, name := range kubernetes {
		if err := link("kubernetes", p.Path(name)); err != nil {
			return p, err
		}
	}
	if err := p.install(ctx, metricsServer+"/cmd/metrics-server", v.MetricsServer, ""); err != nil {
		return p, err
	}
	return p, p.buildRuntime(ctx, module)
}

// toolchain returns the environment that builds a version of Kubernetes. From 1.38 on it needs a newer Go than rekindle, which Go fetches.
func toolchain(kubernetes string) []string {
	if kubernetes < "1.38" {
		return nil
	}
	return []string{"GOTOOLCHAIN=go1.27.3"}
}

// stamp returns the linker flags that set the Kubernetes version. Without them the kubelet reports v0.0.0.
func (v Versions) stamp() string {
	const where = " -X k8s.io/component-base/version."
	number := strings.SplitN(v.Kubernetes, ".", 3)
	return strings.TrimSpace(where + "gitVersion=v" + v.Kubernetes + where + "gitMajor=" + number[0] + where + "gitMinor=" + number[1])
}

// kubernetesDir returns the Kubernetes source directory in the module cache.
func (v Versions) kubernetesDir(ctx context.Context, source string) (string, error) {
	list := exec.CommandContext(ctx, "go", "list", "-m", "-f", "{{.Dir}}", "k8s.io/kubernetes")
	list.Dir, list.Env = source, append(os.Environ(), toolchain(v.Kubernetes)...)
	dir, err := list.Output()
	if err != nil {
		return "", fmt.Errorf("go list k8s.io/kubernetes: %w", err)
	}
	return strings.TrimSpace(string(dir)), nil
}

// sources returns the directory of a module that builds the given Kubernetes version. This is the repository's module if its version
// matches, and otherwise a copy with that version's dependencies.
func sources(ctx context.Context, own, copied, version string) (string, error) {
	mod, err := os.ReadFile(filepath.Join(own, "go.mod"))
	if err != nil {
		return "", err
	}
	if strings.Contains(string(mod), "k8s.io/kubernetes v"+version+"\n") {
		return own, nil
	}
	if _, err := os.Stat(filepath.Join(copied, "go.sum")); err == nil {
		return copied, nil
	}
	if err := os.MkdirAll(copied, 0o755); err != nil {
		return "", err
	}
	for _, name := range []string{"main.go", "conformance_test.go"} {
		code, err := os.ReadFile(filepath.Join(own, name))
		if err == nil {
			err = os.WriteFile(filepath.Join(copied, name), code, 0o644)
		}
		if err != nil {
			return "", err
		}
	}
	// Kubernetes' go.mod points its staging modules at directories that the download omits. They are published as 0.MINOR.PATCH.
	script := `set -e
rm -f go.mod go.sum
dir=$(go mod download -json k8s.io/kubernetes@v` + version + ` | sed -n 's/.*"Dir": "\(.*\)".*/\1/p')
{
  echo "module rekindle/test/machine/kubernetes/programs"
  grep -m1 '^go ' "$dir/go.mod"
  echo "require k8s.io/kubernetes v` + version + `"
  echo "tool github.com/onsi/ginkgo/v2/ginkgo"
  echo "tool k8s.io/kubernetes/test/images/agnhost"
  sed -n 's|^\t\(k8s.io[^ ]*\) => ./staging.*|replace \1 => \1 v` + strings.Replace(version, "1.", "0.", 1) + `|p' "$dir/go.mod"
} >go.mod
go mod tidy
`
	return copied, command(ctx, copied, toolchain(version), "sh", "-c", script)
}

func link(to, path string) error {
	if now, err := os.Readlink(path); err == nil && now == to {
		return nil
	}
	if err := os.RemoveAll(path); err != nil {
		return err
	}
	return os.Symlink(to, path)
}

func command(ctx context.Context, dir string, env []string, name string, args ...string) error {
	cmd := exec.CommandContext(ctx, name, args...)
	cmd.Dir, cmd.Env = dir, append(append(os.Environ(), "CGO_ENABLED=0"), env...)
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("%s: %w\n%s", strings.Join(append([]string{name}, args...), " "), err, out)
	}
	return nil
}

package release

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

// BuildArm64 cross-compiles the programs of a minion, which takes a quarter of an hour. tree is a Debian for arm64 with libseccomp-dev.
func (p Programs) BuildArm64(ctx context.Context, module, tree string) (Programs, error) {
	modules, err := exec.CommandContext(ctx, "go", "env", "GOMODCACHE").Output()
	if err != nil {
		return p, fmt.Errorf("go env: %w", err)
	}
	source, err := sources(ctx, filepath.Join(module, "machine", "kubernetes", "programs"), p.Path("source"), p.Kubernetes)
	if err != nil {
		return p, err
	}

	// `go install` refuses GOBIN for another architecture, and writes below GOPATH.
	path := p.Path("cross")
	p.Dir, p.given, p.cc = filepath.Join(path, "bin", "linux_arm64"), nil, "aarch64-linux-gnu-gcc"
	p.env = []string{
		"GOARCH=arm64", "GOBIN=", "GOPATH=" + path, "GOMODCACHE=" + strings.TrimSpace(string(modules)), "CC=" + p.cc,
		"CGO_CFLAGS=-O2 -I" + tree + "/usr/include", "CGO_LDFLAGS=-L" + tree + "/usr/lib/aarch64-linux-gnu",
	}
	if err := os.MkdirAll(p.Dir, 0o755); err != nil {
		return p, err
	}
	lock, err := p.lock()
	if err != nil {
		return p, err
	}
	defer lock.Close()

	for _, name := range []string{"kubelet", "kube-proxy"} {
		if err := p.build(ctx, name, source, "build", "-ldflags", "-s -w "+p.stamp(), "k8s.io/kubernetes/cmd/"+name); err != nil {
			return p, err
		}
	}
	return p, p.buildForNodes(ctx)
}

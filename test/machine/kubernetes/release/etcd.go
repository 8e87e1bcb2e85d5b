package release

import (
	"context"
	"errors"
	"os"
	"path/filepath"

	"rekindle/test/lab/binaries"
)

const etcdMain = `package main

import (
	"os"

	"go.etcd.io/etcd/server/v3/etcdmain"
)

func main() { etcdmain.Main(os.Args) }
`

// buildEtcd builds etcd at version p.Etcd, or by default at the lab's version. Each version needs its own module.
func (p Programs) buildEtcd(ctx context.Context, module string) error {
	if p.Etcd == "" {
		if _, err := os.Stat(p.Path("etcd")); err != nil {
			p.announce("etcd")
		}
		if err := os.RemoveAll(p.stampPath("etcd")); err != nil { // it would describe the version that this build replaces
			return err
		}
		return command(ctx, filepath.Join(module, binaries.EtcdModule), nil, "go", "build", "-buildvcs=false", "-trimpath", "-ldflags", "-s -w",
			"-o", p.Path("etcd"), ".")
	}
	source := filepath.Join(p.Dir, "etcd-"+p.Etcd)
	if _, err := os.Stat(filepath.Join(source, "go.sum")); err != nil {
		mod := "module rekindle/test/machine/kubernetes/etcd\n\ngo 1.24\n\nrequire go.etcd.io/etcd/server/v3 v" + p.Etcd + "\n"
		if err := errors.Join(os.MkdirAll(source, 0o755), os.WriteFile(filepath.Join(source, "main.go"), []byte(etcdMain), 0o644),
			os.WriteFile(filepath.Join(source, "go.mod"), []byte(mod), 0o644), command(ctx, source, nil, "go", "mod", "tidy")); err != nil {
			return err
		}
	}
	return p.build(ctx, "etcd", source, "build", "-ldflags", "-s -w", ".")
}

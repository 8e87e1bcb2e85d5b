package release

import (
	"cmp"
	"context"
	"os"
	"path"
	"path/filepath"
)

// buildRuntime builds what every cluster needs beside Kubernetes.
func (p Programs) buildRuntime(ctx context.Context, module string) error {
	if err := p.buildForNodes(ctx); err != nil {
		return err
	}
	return p.buildEtcd(ctx, module)
}

// buildForNodes builds the part of that which minions need too.
func (p Programs) buildForNodes(ctx context.Context) error {
	const (
		containerd = "github.com/containerd/containerd/v2/"
		plugins    = "github.com/containernetworking/plugins/plugins/"
	)
	for _, i := range []struct{ command, version, flags string }{
		{containerd + "cmd/containerd", p.Containerd, "-X " + containerd + "version.Version=v" + p.Containerd},
		{containerd + "cmd/ctr", p.Containerd, ""},
		{containerd + "cmd/containerd-shim-runc-v2", p.Containerd, ""},
		{"github.com/opencontainers/runc", p.Runc, "-linkmode external -extldflags -static"},
		{"github.com/coredns/coredns", p.CoreDNS, ""},
		{plugins + "main/ptp", p.Plugins, ""},
		{plugins + "main/loopback", p.Plugins, ""},
		{plugins + "ipam/host-local", p.Plugins, ""},
		{plugins + "meta/portmap", p.Plugins, ""},
	} {
		if err := p.install(ctx, i.command, i.version, i.flags); err != nil {
			return err
		}
	}

	pause := filepath.Join(p.Source, "build", "pause", "linux", "pause.c") // the program of the sandbox containers
	if err := command(ctx, p.Dir, nil, cmp.Or(p.cc, "gcc"), "-Os", "-static", "-DVERSION=test", "-o", p.Path(".pause"), pause); err != nil {
		return err
	}
	return os.Rename(p.Path(".pause"), p.Path("pause")) // another test may be reading it
}

// install builds a command of another module, unless it is prebuilt.
func (p Programs) install(ctx context.Context, command, version, linkerFlags string) error {
	name := path.Base(command)
	if p.given[name] != "" {
		return nil
	}
	return p.build(ctx, name, p.Dir, "install", "-ldflags", "-s -w "+linkerFlags, command+"@v"+version)
}

package cluster

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"

	"rekindle/test/machine/kubernetes/images"
	"rekindle/test/machine/kubernetes/release"
)

// tools lists the programs that agnhost's Dockerfile installs and Kubernetes' tests call.
var tools = []string{
	"usr/bin/bash", "usr/bin/curl", "usr/bin/dig", "usr/bin/getent", "usr/bin/nc", "usr/bin/nc.openbsd", "usr/bin/ss", "usr/sbin/ip",
	"usr/bin/ip", "usr/bin/socat", "usr/bin/ipcs", "etc/alternatives",
}

// testTags returns a function that looks up a test image's tags in the Kubernetes source.
func testTags(p release.Programs) (func(name string) []string, error) {
	manifest, err := os.ReadFile(filepath.Join(p.Source, "test/utils/image/manifest.go"))
	if err != nil {
		return nil, err
	}
	registries := map[string]string{"PromoterE2eRegistry": "registry.k8s.io/e2e-test-images/", "GcRegistry": "registry.k8s.io/"}
	return func(name string) (all []string) {
		for _, found := range regexp.MustCompile(`Config\{list\.(\w+), "`+name+`", "([^"]+)"\}`).FindAllStringSubmatch(string(manifest), -1) {
			if registry := registries[found[1]]; registry != "" {
				all = append(all, registry+name+":"+found[2])
			}
		}
		return all
	}, nil
}

// testImages builds Kubernetes' test images with the tags that the tests expect. It always builds agnhost and busybox, which are also
// useful by hand. Options.Suite adds the others.
func testImages(ctx context.Context, o Options, p release.Programs, trees []string) error {
	tags, err := testTags(p)
	if err != nil {
		return err
	}
	if err := os.WriteFile(o.agnhost(), []byte(tags("agnhost")[0]), 0o644); err != nil {
		return err
	}
	agnhost := images.NewLayer()
	err = errors.Join(
		agnhost.Take(trees, tools...), shell(ctx, agnhost, trees),
		agnhost.Add("agnhost", p.Path("agnhost")), agnhost.Add("coredns", p.Path("coredns")),
		agnhost.Add("localhost.crt", filepath.Join(p.Source, "test/images/agnhost/porter/localhost.crt")),
		agnhost.Add("localhost.key", filepath.Join(p.Source, "test/images/agnhost/porter/localhost.key")),
	)
	if err != nil {
		return fmt.Errorf("test images: %w", err)
	}
	agnhost.Link("agnhost-2", "agnhost")
	agnhost.Dir("uploads", 0o777)
	program := []string{"/agnhost"}
	all := []images.Image{{Tags: tags("agnhost"), Layer: agnhost, Entrypoint: program, Command: []string{"pause"}}}
	if o.Suite {
		more, err := suiteImages(ctx, p, agnhost, tags)
		if err != nil {
			return fmt.Errorf("test images: %w", err)
		}
		all = append(all, more...)
		if err := kitten(o, p, tags); err != nil {
			return fmt.Errorf("test images: %w", err)
		}
	}
	archive := "minion/agnhost.tar"
	if o.Kubeadm || o.NetworkPolicies { // these tests run it on masters too
		archive = "agnhost.tar"
	}
	return errors.Join(
		images.Write(o.image(archive), all...),
		busyboxImage(ctx, o, trees, tags("busybox")...),
	)
}

// Busybox is an image that the minions of every cluster have.
const Busybox = "example.com/busybox:1"

// BusyboxArchive returns the path of its archive.
func (o Options) BusyboxArchive() string { return o.image("minion/busybox.tar") }

func busyboxImage(ctx context.Context, o Options, trees []string, otherTags ...string) error {
	layer := images.NewLayer()
	if err := errors.Join(shell(ctx, layer, trees), os.MkdirAll(o.image("minion"), 0o755)); err != nil {
		return err
	}
	return images.Write(o.BusyboxArchive(), images.Image{Tags: append(otherTags, Busybox), Layer: layer, Arch: o.foreign, Command: []string{"sh"}})
}

// shell adds busybox and links its applets without replacing existing files. sh is bash, because the busybox shell drops environment
// variables with a dash or a dot in their names, as ConfigMap keys have.
func shell(ctx context.Context, l *images.Layer, trees []string) error {
	const program = "usr/bin/busybox"
	if err := l.Take(trees, program, "usr/bin/bash"); err != nil {
		return err
	}
	native, err := Trees(ctx) // the layer's busybox may be for another architecture
	if err != nil {
		return err
	}
	applets, err := exec.CommandContext(ctx, filepath.Join(native[0], program), "--list").Output()
	if err != nil {
		return fmt.Errorf("busybox --list: %w", err)
	}
	for name := range strings.FieldsSeq(string(applets)) {
		if path := "usr/bin/" + name; l.From(path) == "" {
			l.Link(path, "busybox")
		}
	}
	l.Link("usr/bin/sh", "bash")
	return nil
}

package cluster

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"

	"rekindle/test/machine/kubernetes/images"
)

// Offline runs a command of rekindle that needs no store, in the run's directory.
func (o Options) Offline(ctx context.Context, args ...string) (string, error) {
	cmd := exec.CommandContext(ctx, o.Binary, args...)
	cmd.Dir = o.Dir
	out, err := cmd.CombinedOutput()
	if err != nil {
		err = fmt.Errorf("rekindle %s: %w\n%s", args[0], err, out)
	}
	return string(out), err
}

// AddImage runs `rekindle images add` for a new image, whose layer has so many random bytes.
func (o Options) AddImage(ctx context.Context, name string, size int64) error {
	f, err := os.CreateTemp(o.Dir, "image-")
	if err != nil {
		return err
	}
	archive := f.Name() + ".tar"
	defer os.Remove(f.Name())
	defer os.Remove(archive)

	layer := images.NewLayer()
	_, err = io.CopyN(f, rand.Reader, size)
	if err = errors.Join(err, f.Close(), layer.Add("data", f.Name()), images.Write(archive, images.Image{Tags: []string{name}, Layer: layer})); err != nil {
		return err
	}
	_, err = o.Offline(ctx, "images", "add", o.assets(), archive)
	return err
}

// Ctr returns a command line of containerd's client on a node. In the kubelet's namespace, removed images would keep a second name.
func Ctr(args ...string) []string {
	return append([]string{"/opt/containerd/bin/ctr", "--namespace", "pulls"}, args...)
}

// Pull returns the command line that pulls an image once, with the node's mirrors. The kubelet would hide a failure by trying again.
func Pull(image string) []string {
	return Ctr("images", "pull", "--hosts-dir", "/etc/containerd/certs.d", image)
}

package bake

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"rekindle/agent/apply"
	"rekindle/agent/images"
	"rekindle/agent/plan"
	"rekindle/agent/status/progress"
)

const (
	containerd   = "/opt/containerd/bin/containerd"
	systemSocket = "/run/containerd/containerd.sock"
	containerDir = "/var/lib/containerd"
	scratch      = "/run/rekindle-bake" // working directory of the temporary containerd
	socket       = scratch + "/containerd.sock"

	startTimeout = time.Minute
)

// scratchConfig restricts the temporary containerd to importing. It works with containerd 1 and 2.
const scratchConfig = `version = 2
root = "` + containerDir + `"
state = "` + scratch + `/state"
disabled_plugins = ["io.containerd.grpc.v1.cri", "io.containerd.cri.v1.images", "io.containerd.cri.v1.runtime",
  "io.containerd.internal.v1.opt", "io.containerd.nri.v1.nri"]
[grpc]
  address = "` + socket + `"
`

// importImages imports the archives into containerd's store, so that the first boot does not have to. The archives are kept in case an
// image goes missing later. If importing is not possible now, it is left to the first boot.
func (b *baker) importImages(ctx context.Context) error {
	var archives []images.Archive
	objects := map[string]string{}
	for _, a := range b.assets {
		if path.Dir(a.Path) == images.Dir {
			archives = append(archives, images.Archive{Path: a.Path, SHA256: a.SHA256})
			objects[a.Path] = a.Object
		}
	}
	if len(archives) == 0 || b.Objects == nil {
		return nil
	}
	if known, err := b.importedBefore(archives); err != nil || known {
		b.imported = sums(archives)
		return err
	}
	why, err := b.importObstacle()
	if err != nil {
		return err
	}
	if why != "" {
		b.warn("container images stay archives, which the first boot imports: " + why)
		return nil
	}
	for _, a := range archives {
		b.addChange(apply.Change{Kind: "image", Name: a.Path, Action: "import", Detail: objects[a.Path]})
	}
	if b.Dry {
		return nil
	}
	address, stop, err := b.startContainerd(ctx)
	if err != nil {
		return err
	}
	importer := images.Importer{Host: b.host.Host, Logger: b.Logger, Run: func(ctx context.Context, args ...string) ([]byte, error) {
		return images.Output(b.command(ctx, images.Program, append([]string{"--address=" + address}, args...)...))
	}}
	if _, err = importer.Import(ctx, archives); err == nil {
		b.imported = sums(archives)
	}
	return errors.Join(err, stop())
}

func sums(archives []images.Archive) (all []string) {
	for _, a := range archives {
		all = append(all, a.SHA256)
	}
	return all
}

// importedBefore reports whether an earlier bake imported the same archives.
func (b *baker) importedBefore(archives []images.Archive) (bool, error) {
	store, err := b.host.Stat(containerDir)
	if err != nil || store.Kind != apply.KindDir || store.Empty {
		return false, err
	}
	return images.Imported(b.host.Host, archives)
}

// importObstacle returns the reason why images cannot be imported here, or "" if they can.
func (b *baker) importObstacle() (string, error) {
	if !b.Import {
		return "as requested", nil
	}
	if os.Geteuid() != 0 {
		return "running containerd requires root", nil
	}
	if b.Dry && slices.ContainsFunc(b.assets, func(a plan.Asset) bool { return a.Unpack && strings.HasPrefix(containerd, a.Path+"/") }) {
		return "", nil // a real run would have installed containerd
	}
	for _, p := range []string{containerd, images.Program} {
		is, err := b.host.Stat(p)
		if err != nil {
			return "", err
		}
		if is.Kind != apply.KindFile {
			return "the roles do not install " + p, nil
		}
	}
	return "", nil
}

// startContainerd returns the address of a containerd that uses the image's store. It starts a temporary one unless one is already running.
func (b *baker) startContainerd(ctx context.Context) (address string, stop func() error, err error) {
	if !b.host.Simulated() {
		if is, err := b.host.Stat(systemSocket); err == nil && is.Kind == apply.KindOther {
			return systemSocket, func() error { return nil }, nil
		}
	}
	if err := b.host.MkdirAll(scratch); err != nil {
		return "", nil, err
	}
	config := scratch + "/config.toml"
	if _, err := b.host.Write(ctx, apply.File{Path: config, Mode: 0o600, Content: []byte(scratchConfig)}); err != nil {
		return "", nil, err
	}
	var stderr bytes.Buffer
	daemon := b.command(context.WithoutCancel(ctx), containerd, "--config", config) // only stop ends it, gracefully
	daemon.Stderr = &stderr
	if err := daemon.Start(); err != nil {
		return "", nil, err
	}
	ended := make(chan error, 1)
	go func() { ended <- daemon.Wait() }()
	stop = func() error {
		_ = daemon.Process.Signal(syscall.SIGTERM) // it may have exited already
		select {
		case err = <-ended:
		case <-time.After(startTimeout):
			_ = daemon.Process.Kill()
			err = errors.Join(errors.New("did not exit after SIGTERM"), <-ended)
		}
		if err != nil {
			err = fmt.Errorf("containerd: %w: %s", err, outputTail(stderr.Bytes()))
		}
		return errors.Join(err, b.host.RemoveAll(scratch))
	}
	if err := b.awaitContainerd(ctx, ended); err != nil {
		return "", nil, errors.Join(err, stop())
	}
	return socket, stop, nil
}

// awaitContainerd waits until containerd responds or exits. If it exits, its error is put back into ended.
func (b *baker) awaitContainerd(ctx context.Context, ended chan error) error {
	ctx, cancel := context.WithTimeoutCause(ctx, startTimeout, fmt.Errorf("containerd: no answer within %s", startTimeout))
	defer cancel()
	defer progress.Waiting(ctx, "images: containerd", "containerd to answer on "+socket)()
	tick := time.NewTicker(200 * time.Millisecond)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case err := <-ended:
			ended <- err
			return errors.New("containerd exited during startup")
		case <-tick.C:
			if b.command(ctx, images.Program, "--address", socket, "version").Run() == nil {
				return nil
			}
		}
	}
}

// command returns a command that runs one of the image's programs inside the image.
func (b *baker) command(ctx context.Context, program string, args ...string) *exec.Cmd {
	c := exec.CommandContext(ctx, program, args...)
	c.Dir, c.Env = "/", []string{"PATH=" + filepath.Dir(containerd) + ":/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"}
	if b.host.Simulated() {
		c.SysProcAttr = &syscall.SysProcAttr{Chroot: b.host.Root()}
	}
	return c
}

// outputTail returns the end of a program's output.
func outputTail(out []byte) string {
	const maxBytes = 400 // bytes
	out = bytes.TrimSpace(out)
	return string(out[max(0, len(out)-maxBytes):])
}

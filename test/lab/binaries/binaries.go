// Package binaries builds the lab's programs with the Go toolchain: the agent, the stand-ins and etcd. A rebuild without changes takes a
// second.
package binaries

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"

	"rekindle/agent/config"
)

// Set holds the paths of the programs.
type Set struct {
	Rekindle string
	Etcd     string // the real server
	Standin  string
	Kubelet  string // the stand-in
}

// Versions holds the versions that the programs report.
type Versions struct{ Kubernetes, Containerd, Etcd string }

// Default holds the demo's versions. Etcd matches lab/etcd/v3.6/go.mod.
var Default = Versions{Kubernetes: "1.37.2", Containerd: "2.1.4", Etcd: "3.6.16"}

// Build places the programs in dir. If rekindle is set, it is used as the agent. The working directory must be in the test module.
func Build(ctx context.Context, dir, rekindle string, v Versions) (set Set, err error) {
	if rekindle == "" {
		set.Rekindle, err = Agent(ctx, dir, false)
	} else if set.Rekindle, err = filepath.Abs(rekindle); err == nil {
		if _, err = os.Stat(set.Rekindle); err != nil {
			err = fmt.Errorf("%w (run `make build`, or leave --binary out)", err)
		}
	}
	if err != nil {
		return Set{}, err
	}
	if set.Etcd, err = (program{name: "etcd", module: EtcdModule, pkg: "."}).place(ctx, dir); err != nil {
		return Set{}, err
	}
	if set.Standin, err = (program{name: "standin", pkg: "./lab/standin", version: v.Containerd}).place(ctx, dir); err != nil {
		return Set{}, err
	}
	set.Kubelet, err = program{name: "kubelet", pkg: "./lab/standin/kubelet", version: v.Kubernetes}.place(ctx, dir)
	return set, err
}

// EtcdModule builds the default version of etcd. It is relative to the test module.
const EtcdModule = "lab/etcd/v3.6"

// Etcd places a minor version of etcd 3 in dir, and returns its path.
func Etcd(ctx context.Context, dir string, minor int) (string, error) {
	p := program{name: fmt.Sprint("etcd-3.", minor), module: fmt.Sprint("lab/etcd/v3.", minor), pkg: "."}
	if minor == config.NewestEtcdMinor {
		p.module = "lab/etcd"
	}
	return p.place(ctx, dir)
}

// Agent places the agent in dir and returns its path. With the race detector, each start costs half a second of CPU time.
func Agent(ctx context.Context, dir string, race bool) (string, error) {
	return program{name: "rekindle", module: "..", pkg: "./cmd/rekindle", version: "v0.0.0-test", race: race}.place(ctx, dir)
}

// QuickAgent places an agent in dir whose pauses last a quarter of the real ones (internal/pace), and returns its path.
func QuickAgent(ctx context.Context, dir string) (string, error) {
	return program{name: "rekindle", module: "..", pkg: "./cmd/rekindle", version: "v0.0.0-test", quick: true}.place(ctx, dir)
}

// program is one command to build.
type program struct {
	name, pkg string
	module    string // relative to the test module
	version   string // stamped as main.version
	race      bool
	clock     bool // see WithMovableClocks
	quick     bool // see QuickAgent
}

// place builds the program in out/programs and links it into dir. Go skips the linker when its output is up to date, so test packages
// that share this directory link each program once instead of once each.
func (p program) place(ctx context.Context, dir string) (string, error) {
	module, err := moduleDir(ctx)
	if err != nil {
		return "", err
	}
	path, err := filepath.Abs(filepath.Join(dir, p.name))
	if err != nil {
		return "", err
	}
	built, cgo := filepath.Join(module, "..", "out", "programs", p.name), "0" // static, because a node's libc may differ
	if p.race {
		built, cgo = built+"-race", "1"
	}
	if p.clock {
		built += "-clock"
	}
	if p.quick {
		built += "-quick"
	}
	if err := errors.Join(os.MkdirAll(dir, 0o755), os.MkdirAll(filepath.Dir(built), 0o755)); err != nil {
		return "", err
	}
	lock, err := os.Create(built + ".lock")
	if err != nil {
		return "", err
	}
	defer lock.Close()
	if err := syscall.Flock(int(lock.Fd()), syscall.LOCK_EX); err != nil {
		return "", fmt.Errorf("lock %s: %w", lock.Name(), err)
	}
	if !isFresh(built) {
		if err := p.build(ctx, module, built, cgo); err != nil {
			return "", err
		}
	}
	if err := os.RemoveAll(path); err != nil {
		return "", err
	}
	return path, Link(built, path)
}

// isFresh reports whether a program was built after the Unix time in REKINDLE_BUILT_SINCE. A target that starts many processes sets
// that, because Go needs seconds to find that there is nothing to do.
func isFresh(built string) bool {
	since, errSince := strconv.ParseInt(os.Getenv("REKINDLE_BUILT_SINCE"), 10, 64)
	info, err := os.Stat(built)
	return errSince == nil && err == nil && info.ModTime().Unix() > since
}

func (p program) build(ctx context.Context, module, built, cgo string) error {
	if err := p.writeOverlay(module, built+".json"); err != nil {
		return err
	}
	linked := "-s -w -X main.version=" + p.version
	if p.quick {
		linked += " -X rekindle/internal/pace.divisor=4"
	}
	cmd := exec.CommandContext(ctx, "go", "build", "-trimpath", "-overlay", built+".json", "-buildvcs=false", fmt.Sprint("-race=", p.race),
		"-ldflags", linked, "-o", built, p.pkg)
	cmd.Dir, cmd.Env = filepath.Join(module, p.module), append(os.Environ(), "CGO_ENABLED="+cgo)
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("go build %s: %w\n%s", p.pkg, err, out)
	}
	return nil
}

// Link hard-links a program, or copies it across file systems. Linking is safe because programs are replaced, never edited.
func Link(from, to string) error {
	err := os.Link(from, to)
	if err == nil || errors.Is(err, os.ErrExist) {
		return nil
	}
	data, err := os.ReadFile(from)
	if err != nil {
		return err
	}
	// A child that is forked while the file is open would keep it busy: golang/go#22315.
	syscall.ForkLock.RLock()
	defer syscall.ForkLock.RUnlock()
	return os.WriteFile(to, data, 0o755)
}

func moduleDir(ctx context.Context) (string, error) {
	out, err := exec.CommandContext(ctx, "go", "env", "GOMOD").Output()
	if err != nil {
		return "", fmt.Errorf("go env GOMOD: %w", err)
	}
	gomod := strings.TrimSpace(string(out))
	data, err := os.ReadFile(gomod)
	if err != nil || !bytes.Contains(data, []byte("module rekindle/test\n")) {
		return "", fmt.Errorf("run this in the test module: `cd test && go run ./lab` (go.mod here: %s)", gomod)
	}
	return filepath.Dir(gomod), nil
}

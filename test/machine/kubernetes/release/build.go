package release

import (
	"context"
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"syscall"
)

// ofKubernetes lists the programs from Kubernetes' module, which share compiled packages.
var ofKubernetes = []string{"kubernetes", "agnhost", "ginkgo", "nnp", "e2e.test", "kubeadm", "kubelet", "kube-proxy"}

// compilerFlags returns the flags that shorten a program's first build. The programs are stripped, so they need no debugging information.
// The end-to-end tests and the add-ons mostly wait, so they need no inlining. The last pattern that matches a package applies.
func compilerFlags(program string) []string {
	switch {
	case program == "runc":
		return []string{"-trimpath", "-tags=seccomp,urfave_cli_no_docs,netgo,osusergo"}
	case slices.Contains(ofKubernetes, program):
		return []string{"-trimpath", "-gcflags=all=-dwarf=false", "-gcflags=k8s.io/kubernetes/test/e2e/...=-dwarf=false -N -l"}
	}
	return []string{"-trimpath", "-gcflags=all=-dwarf=false -l", "-gcflags=std=-dwarf=false"}
}

// compilerEnv returns a program's environment. The compiler and the linker use more memory to collect garbage less often.
func (p Programs) compilerEnv(program string) []string {
	env := append([]string{"GOBIN=" + p.Dir, "GOGC=400", "GOMEMLIMIT=4GiB"}, p.env...)
	switch {
	case program == "runc":
		return append(env, "CGO_ENABLED=1")
	case slices.Contains(ofKubernetes, program):
		return append(env, toolchain(p.Kubernetes)...)
	}
	return env
}

func (p Programs) announce(program string) {
	fmt.Fprintf(os.Stderr, "building %s, once: it stays in %s\n", program, p.Dir)
	if program == "kubernetes" {
		fmt.Fprintln(os.Stderr, "  all programs take half an hour on two cores; `make cluster` also takes prebuilt ones: see docs/tutorials/local-cluster.md")
	}
}

// lock waits until no other process builds in the directory. Closing the file releases the lock.
func (p Programs) lock() (*os.File, error) {
	file, err := os.Create(p.Path(".lock"))
	if err != nil {
		return nil, err
	}

	if err := syscall.Flock(int(file.Fd()), syscall.LOCK_EX); err != nil {
		file.Close()
		return nil, fmt.Errorf("lock %s: %w", file.Name(), err)
	}
	return file, nil
}

// build runs a go command in a module's directory to build a program, unless the command and the sources are unchanged since the last
// build. Go's own cache drops entries unused for five days, and even a hit takes seconds per program.
func (p Programs) build(ctx context.Context, program, source, verb string, args ...string) error {
	args = append(compilerFlags(program), args...)
	key, err := fingerprint(source, append([]string{verb}, args...))
	if err != nil {
		return err
	}
	stamp := p.stampPath(program)
	if was, err := os.ReadFile(stamp); err == nil && string(was) == key {
		if _, err := os.Stat(p.Path(program)); err == nil {
			return nil
		}
	}
	p.announce(program)
	if verb != "install" {
		args = append([]string{"-o", p.Path(program)}, args...)
	}
	if err := command(ctx, source, p.compilerEnv(program), "go", append([]string{verb}, args...)...); err != nil {
		return err
	}
	return os.WriteFile(stamp, []byte(key), 0o644)
}

// stampPath returns the file that has the fingerprint of a program's last build.
func (p Programs) stampPath(program string) string { return p.Path("." + program + ".built") }

// fingerprint hashes the command, the Go version, and the Go and module files in dir.
func fingerprint(dir string, args []string) (string, error) {
	sum := sha256.New()
	fmt.Fprintf(sum, "%s %q\n", runtime.Version(), args)
	for _, pattern := range []string{"*.go", "go.*"} {
		files, err := filepath.Glob(filepath.Join(dir, pattern))
		if err != nil {
			return "", err
		}
		for _, file := range files {
			content, err := os.ReadFile(file)
			if err != nil {
				return "", err
			}
			fmt.Fprintf(sum, "%s %d\n%s", filepath.Base(file), len(content), content)
		}
	}
	return fmt.Sprintf("%x\n", sum.Sum(nil)), nil
}

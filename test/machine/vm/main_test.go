//go:build vm

// Package vm boots a disk image with the real Kubernetes as instances of a fake EC2. The emulated machines run on a private network that
// provides the metadata service, the APIs and S3. It needs root, QEMU, dnsmasq and the prerequisites of test/machine/image:
//
//	cd test && go test -tags vm -count=1 -timeout 2h ./machine/vm
//
// docs/dev/tests.md describes what these tests do and do not cover.
package vm

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"
)

var (
	cacheDir = flag.String("cache", "/var/tmp/rekindle-machine/image", "where Debian's packages are kept; all clones share the default")
	binary   = flag.String("binary", "../../../bin/rekindle", "the agent")
	outDir   = flag.String("out", "../../../out/vm", "gets the results")
	madeDir  = flag.String("made", "", "keeps the image and its store for the next run; default: they are made each time")
	most     = flag.Int("cuts", 10, "power cuts in the first boot, and as many in a restore: at most 10")
	etcdOnly = flag.Bool("etcd-only", false, "only cut the power in first boots, on masters whose only pod is etcd; for slow hosts")
)

// inside is the environment variable that passes the run directory to the child process in the namespace.
const inside = "REKINDLE_VM_RUN"

// TestMain builds the image and runs the tests in new namespaces, so no network device or process outlives them.
func TestMain(m *testing.M) {
	flag.Parse()
	for _, path := range []*string{cacheDir, binary, outDir, madeDir} {
		if *path != "" {
			*path = absolute(*path) // the S3 server changes the working directory
		}
	}
	if os.Getenv(inside) != "" {
		os.Exit(m.Run())
	}
	code, err := enter()
	if err != nil {
		fmt.Fprintln(os.Stderr, "vm:", err)
		code = 1
	}
	os.Exit(code)
}

func enter() (code int, err error) {
	if os.Geteuid() != 0 {
		return 1, errors.New("needs root, for a network namespace and loop devices")
	}
	dir, err := os.MkdirTemp("/var/tmp", "rekindle-vm-")
	if err != nil {
		return 1, err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	if *madeDir == "" {
		*madeDir = filepath.Join(dir, "made")
	}
	if err := makeImage(*madeDir); err != nil {
		return 1, err
	}
	tests := exec.Command("/proc/self/exe", append([]string{"-made=" + *madeDir}, os.Args[1:]...)...)
	tests.Env = append(os.Environ(), inside+"="+dir)
	tests.Stdout, tests.Stderr = os.Stdout, os.Stderr
	tests.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWNET | syscall.CLONE_NEWPID, Pdeathsig: syscall.SIGKILL}
	err = tests.Run()
	if ended, ok := errors.AsType[*exec.ExitError](err); ok {
		return ended.ExitCode(), nil
	}
	return 0, err
}

func absolute(path string) string {
	full, err := filepath.Abs(path)
	if err != nil {
		panic(err) // there is no working directory
	}
	return full
}

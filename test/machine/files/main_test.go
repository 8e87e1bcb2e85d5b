//go:build machine

package files

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"syscall"
	"testing"

	"rekindle/test/lab/binaries"
	"rekindle/test/machine/nspawn"
	"rekindle/test/machine/region"
)

// baseDir keeps the Debian tree of all tests on machines.
const baseDir = "/var/tmp/rekindle-machine"

var commit = flag.String("agent", "", "a commit, whose agent and units take the place of this tree's")

// repository is absolute, because the S3 server changes the working directory.
var repository, errRepository = filepath.Abs("../../..")

// TestMain bakes the image, and runs the tests in their own PID, mount and network namespaces.
func TestMain(m *testing.M) {
	flag.Parse()
	code, err := run(m)
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		code = 1
	}
	os.Exit(code)
}

func run(m *testing.M) (code int, err error) {
	if region.RunDir() != "" {
		if err := region.Enter(); err != nil {
			return 1, err
		}
		takeShare()
		return m.Run(), nil
	}

	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	dir, err := os.MkdirTemp("/var/tmp", "rekindle-files-")
	if err = errors.Join(err, errRepository); err != nil {
		return 1, err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()

	if err := bake(ctx, dir); err != nil {
		return 1, err
	}
	return region.Apart(ctx, dir)
}

// takeShare keeps the machines from starving this process, which plays AWS for all of them. A kernel with autogroups divides the
// processors among sessions, and each unit of each machine is one (sched(7)).
func takeShare() {
	if _, err := syscall.Setsid(); err == nil {
		_ = os.WriteFile("/proc/self/autogroup", []byte("-5"), 0) // other kernels lack the file
	}
}

// provision turns Debian's tree into the image. The store's etcd is a script that runs the image's, which keeps a publication small.
const provision = `export AWS_EC2_METADATA_DISABLED=true
dpkg --purge cloud-init containerd runc
dpkg --install /tmp/run/packages/rekindle_*.deb
install /tmp/run/etcd /usr/bin/etcd
rekindle publish /tmp/run/assets dir:///tmp/run/store
rekindle bake --role etcd --from dir:///tmp/run/store
`

// bake puts the agent, the directory of a good publication and the image's layer into dir.
func bake(ctx context.Context, dir string) error {
	agent, source, err := chooseAgent(ctx, dir)
	if err != nil {
		return err
	}
	base, err := nspawn.Base(ctx, baseDir)
	if err != nil {
		return err
	}
	etcd, err := binaries.Etcd(ctx, dir, 6)
	if err != nil {
		return err
	}

	err = errors.Join(
		os.Rename(etcd, filepath.Join(dir, "etcd")),
		binaries.Link(agent, filepath.Join(dir, "rekindle")),
		writeDirectory(filepath.Join(dir, "assets"), nil),
		region.Pack(ctx, source, agent, "v0.2.0", filepath.Join(dir, "packages")),
	)
	if err != nil {
		return err
	}
	return region.Bake(ctx, region.BakeOptions{
		Dir: dir, Base: base, To: filepath.Join(dir, "image"), Config: region.NamedYAML, Script: provision,
	})
}

// chooseAgent returns the agent's path, and the repository that has its units.
func chooseAgent(ctx context.Context, dir string) (agent, source string, err error) {
	if *commit == "" {
		return filepath.Join(repository, "bin/rekindle"), repository, nil
	}

	const clone = `git clone --quiet --shared --no-checkout "$1" "$2" && git -C "$2" checkout --quiet "$3"`
	source = filepath.Join(dir, "source")
	said, err := exec.CommandContext(ctx, "sh", "-c", clone, "sh", repository, source, *commit).CombinedOutput()
	if err != nil {
		return "", "", fmt.Errorf("check out %s: %w\n%s", *commit, err, said)
	}
	agent, err = binaries.Released(ctx, *commit)
	return agent, source, err
}

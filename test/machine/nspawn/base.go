package nspawn

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

// installed lists the packages added to debootstrap's minimal set.
var installed = []string{"systemd", "systemd-sysv", "dbus", "ca-certificates", "iproute2", "procps", "netbase", "cloud-init", "containerd"}

// Base returns a Debian 12 tree under dir, with cloud-init and containerd. The first call builds it, which needs the network and takes a
// minute or two.
func Base(ctx context.Context, dir string) (string, error) {
	base := filepath.Join(dir, "bookworm")
	if _, err := os.Stat(base); err == nil || !errors.Is(err, fs.ErrNotExist) {
		return base, err
	}
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return "", err
	}
	making, err := os.MkdirTemp(dir, "making-")
	if err != nil {
		return "", err
	}
	defer os.RemoveAll(making)
	fmt.Fprintf(os.Stderr, "installing Debian for the machines, once: it stays in %s\n", base)
	first := installed[:7]
	steps := [][]string{
		{"debootstrap", "--variant=minbase", "--include=" + strings.Join(first, ","), "bookworm", making},
		{"cp", "/etc/resolv.conf", filepath.Join(making, "etc/resolv.conf")},
		append([]string{"chroot", making, "apt-get", "install", "-y", "-qq", "--no-install-recommends"}, installed[7:]...),
		{"chroot", making, "apt-get", "clean"},
		{"chmod", "755", making},
	}
	for _, step := range steps {
		cmd := exec.CommandContext(ctx, step[0], step[1:]...)
		cmd.Env = append(os.Environ(), "DEBIAN_FRONTEND=noninteractive")
		if out, err := cmd.CombinedOutput(); err != nil {
			return "", fmt.Errorf("base: %s: %w\n%s", strings.Join(step, " "), err, out)
		}
	}
	// An image has no machine ID; systemd generates one at first boot.
	if err := os.WriteFile(filepath.Join(making, "etc/machine-id"), nil, 0o644); err != nil {
		return "", err
	}
	return base, os.Rename(making, base)
}

// Layer returns a layer over Base's tree with more packages. The first call makes it, which needs the network.
func Layer(ctx context.Context, base, packages string) (string, error) {
	sum := sha256.Sum256([]byte(packages))
	layer := filepath.Join(filepath.Dir(base), "packages-"+hex.EncodeToString(sum[:4]))
	if _, err := os.Stat(layer); err == nil {
		return layer, nil
	}
	making, err := os.MkdirTemp(filepath.Dir(base), "making-")
	if err != nil {
		return "", err
	}
	defer os.RemoveAll(making)
	script := `set -e
mkdir layer work root
mount -t overlay overlay -o lowerdir=` + base + `,upperdir=layer,workdir=work root
mount -t proc proc root/proc
cp /etc/resolv.conf root/etc/resolv.conf
DEBIAN_FRONTEND=noninteractive chroot root sh -c 'apt-get update -qq && apt-get install -y -qq --no-install-recommends ` + packages + ` && apt-get clean'
`
	cmd := exec.CommandContext(ctx, "unshare", "--mount", "--propagation", "private", "sh", "-c", script)
	cmd.Dir = making
	if out, err := cmd.CombinedOutput(); err != nil {
		return "", fmt.Errorf("install %s: %w\n%s", packages, err, out)
	}
	return layer, os.Rename(filepath.Join(making, "layer"), layer)
}

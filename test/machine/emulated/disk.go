// Package emulated makes the disks of the two tests that run on a distribution's kernel under QEMU: guest and minion.
package emulated

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
)

// cache keeps Debian's packages for all clones.
const cache = "/var/tmp/rekindle-machine/image"

// Shell runs a script in a directory, with mounts that end with it.
func Shell(ctx context.Context, dir, script string, args ...string) error {
	c := exec.CommandContext(ctx, "unshare", append([]string{"--mount", "sh", "-ec", script, "sh"}, args...)...)
	c.Dir, c.Env = dir, append(os.Environ(), "CACHE="+cache)
	if out, err := c.CombinedOutput(); err != nil {
		return fmt.Errorf("%s: %w\n%s", script, err, out)
	}
	return nil
}

// Edit runs a script in the root of a raw disk of test/machine/image/base.sh.
func Edit(ctx context.Context, disk, script string, args ...string) error {
	const mount = `disk=$1; shift; mkdir -p "$disk.root"; mount -o loop,offset=1048576 "$disk" "$disk.root"; cd "$disk.root"`
	return Shell(ctx, filepath.Dir(disk), mount+"\n"+script+"\n"+`cd /; umount "$disk.root"`, append([]string{disk}, args...)...)
}

// Overlay returns a new disk for QEMU on top of a raw one.
func Overlay(ctx context.Context, disk string) (string, error) {
	return disk + ".qcow2", Shell(ctx, "", `qemu-img create -q -f qcow2 -F raw -b "$1" "$1.qcow2"`, disk)
}

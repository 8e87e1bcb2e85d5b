package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"rekindle/test/machine/kubernetes/cluster"
)

// snapshotScript copies the machines' layers and containerd's store to one file system. It then bakes again, because the agent's notes
// on inodes must be those of this disk.
const snapshotScript = `dir=$1 layers=$2 agent=$3 store=$4
mkdir "$dir/layers" "$dir/making"
truncate -s 8G "$dir/snapshot"
mkfs.ext4 -q -b 4096 -E lazy_itable_init=0,lazy_journal_init=0 "$dir/snapshot"
mount -o loop "$dir/snapshot" "$dir/making"
mount -t overlay overlay -o "lowerdir=$layers" "$dir/layers"
cp -a "$dir/layers" "$dir/making/root"
cp -a "$dir/containerd/." "$dir/making/root/var/lib/containerd"
"$agent" --root "$dir/making/root" bake --role master,minion,loadbalancer --from "dir://$store"
umount "$dir/layers" "$dir/making"`

// attachScript mounts a volume. Direct I/O lets the loop device's reads overlap. The kernel reads 128 KiB ahead, as from an NVMe disk.
const attachScript = `device=$(losetup --find --show --direct-io=on --sector-size 4096 "$1")
trap 'losetup --detach "$device"' EXIT # takes effect with the unmount
mount -o noatime "$device" "$2"
blockdev --setra 256 "$device"`

func shell(ctx context.Context, script string, args ...string) error {
	out, err := exec.CommandContext(ctx, "sh", append([]string{"-ec", script, "sh"}, args...)...).CombinedOutput()
	if err != nil {
		return fmt.Errorf("%w: %s", err, out)
	}
	return nil
}

// makeSnapshot makes the AMI's snapshot from a prepared run.
func makeSnapshot(ctx context.Context, o cluster.Options) error {
	trees, err := cluster.Trees(ctx)
	if err != nil {
		return err
	}
	layers := strings.Join(append([]string{filepath.Join(o.Dir, "image")}, trees...), ":")
	if err := shell(ctx, snapshotScript, o.Dir, layers, o.Binary, o.Store()); err != nil {
		return fmt.Errorf("snapshot: %w", err)
	}
	return nil
}

// attach mounts a new volume from the snapshot in dir, and returns the machine's tree on it. Another process serves the volume: one
// that is killed while it waits for its own file system never ends.
func attach(ctx context.Context, dir, name string, firstRead time.Duration) (root string, detach func() error, err error) {
	dir = filepath.Join(dir, "volume-"+name)
	served, mounted := filepath.Join(dir, "served"), filepath.Join(dir, "mounted")
	if err := errors.Join(os.MkdirAll(served, 0o755), os.MkdirAll(mounted, 0o755)); err != nil {
		return "", nil, err
	}

	server := exec.Command("/proc/self/exe", "--serve", dir, "--first-read", firstRead.String(), "--overlap", fmt.Sprint(*overlap))
	server.Stderr = os.Stderr
	out, err := server.StdoutPipe()
	if err == nil {
		err = server.Start()
	}
	if err != nil {
		return "", nil, err
	}
	end := func() {
		_ = server.Process.Kill() // it may have ended with the unmount
		_ = server.Wait()
	}

	if _, err = bufio.NewReader(out).ReadString('\n'); err == nil {
		err = shell(ctx, attachScript, filepath.Join(served, volumeName), mounted)
	}
	if err != nil {
		end()
		return "", nil, fmt.Errorf("volume: %w", err)
	}
	return filepath.Join(mounted, "root"), func() error {
		defer end()
		return shell(context.WithoutCancel(ctx), `umount "$1"; umount --lazy "$2"`, mounted, served)
	}, nil
}

package disk

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"rekindle/agent/facts"
	"rekindle/internal/needs"
)

const gib = 1 << 30

// loop is a disk of the kernel's, of a file that is empty. Its programs come with `make deps`.
func loop(t *testing.T, size int64, programs ...string) (device, file string) {
	t.Helper()
	needs.Root(t)
	needs.Programs(t, append(programs, "losetup")...)
	file = filepath.Join(t.TempDir(), "disk")
	if err := os.WriteFile(file, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if err := os.Truncate(file, size); err != nil {
		t.Fatal(err)
	}
	out, err := exec.CommandContext(t.Context(), "losetup", "--find", "--show", file).CombinedOutput()
	if err != nil {
		t.Fatalf("losetup: %v: %s", err, out)
	}
	device = strings.TrimSpace(string(out))
	t.Cleanup(func() { do(t, "losetup", "--detach", device) })
	return device, file
}

func do(t *testing.T, name string, args ...string) string {
	t.Helper()
	out, err := run(context.WithoutCancel(t.Context()), name, args...)
	if err != nil {
		t.Fatal(err)
	}
	return out
}

// content is what a file has besides holes.
func content(t *testing.T, file string) [32]byte {
	t.Helper()
	f, err := os.Open(file)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	var all []byte
	for end := int64(0); ; {
		start, err := f.Seek(end, unix.SEEK_DATA)
		if err != nil { // ENXIO: only a hole is left
			return sha256.Sum256(all)
		}
		if end, err = f.Seek(start, unix.SEEK_HOLE); err != nil {
			t.Fatal(err)
		}
		part := make([]byte, end-start)
		if _, err := f.ReadAt(part, start); err != nil {
			t.Fatal(err)
		}
		if len(bytes.Trim(part, "\x00")) > 0 {
			all = append(fmt.Append(all, start), part...)
		}
	}
}

// mount mounts a device until the returned function is called.
func mount(t *testing.T, device string) (dir string, end func()) {
	t.Helper()
	dir = t.TempDir()
	do(t, "mount", device, dir)
	end = func() {
		if err := unix.Unmount(dir, 0); err != nil && !errors.Is(err, unix.EINVAL) {
			t.Error(err)
		}
	}
	t.Cleanup(end)
	return dir, end
}

func put(t *testing.T, device, text string, at int64) {
	t.Helper()
	if err := write(device, []byte(text), at); err != nil {
		t.Fatal(err)
	}
}

// A blank disk gets its file system, which is found again with what is on it, and grows with the disk.
func TestBlankDisk(t *testing.T) {
	for _, kind := range []string{"ext4", "xfs"} {
		t.Run(kind, func(t *testing.T) {
			device, file := loop(t, gib, "mkfs."+kind)
			if err := ensureFileSystem(t.Context(), device, kind); err != nil {
				t.Fatal(err)
			}
			if found, err := probe(t.Context(), device); found != kind || err != nil {
				t.Fatalf("%q, %v", found, err)
			}
			dir, end := mount(t, device)
			if err := os.WriteFile(dir+"/db", []byte("all of the cluster"), 0o600); err != nil {
				t.Fatal(err)
			}
			if err := ensureFileSystem(t.Context(), device, kind); err == nil || !strings.Contains(err.Error(), "in use") {
				t.Errorf("of a disk that is mounted: %v", err)
			}
			end()
			if err := ensureFileSystem(t.Context(), device, "xfs"); err != nil {
				t.Fatal(err)
			}
			if err := os.Truncate(file, 2*gib); err != nil {
				t.Fatal(err)
			}
			do(t, "losetup", "--set-capacity", device)
			dir, _ = mount(t, device)
			if !mounted(device, dir) || mounted(device, "/") {
				t.Error("where it is mounted is not seen")
			}
			for range 2 {
				err := grow(t.Context(), device, dir)
				if err != nil && strings.Contains(err.Error(), "Permission denied to resize") {
					t.Skip("ext4 grows only for root with CAP_SYS_RESOURCE")
				}
				if err != nil {
					t.Fatal(err)
				}
			}
			var size unix.Statfs_t
			if err := unix.Statfs(dir, &size); err != nil || int64(size.Blocks)*size.Bsize < 2*gib*9/10 {
				t.Errorf("%d blocks of %d, %v", size.Blocks, size.Bsize, err)
			}
			if text, err := os.ReadFile(dir + "/db"); string(text) != "all of the cluster" {
				t.Errorf("%q, %v", text, err)
			}
		})
	}
}

// Whatever else is on a disk stays there, byte for byte.
func TestNeverFormatted(t *testing.T) {
	for name, c := range map[string]struct {
		size int64
		make func(t *testing.T, device string)
		says string
	}{
		"partitions": {gib, func(t *testing.T, d string) {
			do(t, "sh", "-c", "echo 'label: gpt\n,' | sfdisk --no-reread --no-tell-kernel "+d)
		}, "gpt"},
		"swap":              {gib, func(t *testing.T, d string) { do(t, "mkswap", d) }, "swap"},
		"LVM":               {gib, func(t *testing.T, d string) { put(t, d, lvm, 512) }, "LVM2_member"},
		"text at the end":   {gib, func(t *testing.T, d string) { put(t, d, "x", gib-1) }, "data at byte 1073741823"},
		"text at the start": {gib, func(t *testing.T, d string) { put(t, d, "x", 70000) }, "data at byte 70000"},
		"its first MiB was wiped": {gib, func(t *testing.T, d string) {
			do(t, "mkfs.ext4", "-q", "-b", "4096", d)
			put(t, d, string(make([]byte, mib)), 0)
		}, "data at byte 134217"},
		"too small": {gib / 2, func(*testing.T, string) {}, "at least 1 GiB"},
		"files, though its formatting was interrupted": {gib, func(t *testing.T, d string) {
			do(t, "mkfs.ext4", "-q", d, "500M")
			dir, end := mount(t, d)
			if err := os.WriteFile(dir+"/db", nil, 0o600); err != nil {
				t.Fatal(err)
			}
			end()
			put(t, d, string(formatMarker), markerOffset(gib))
		}, "there may be files on it"},
	} {
		t.Run(name, func(t *testing.T) {
			device, file := loop(t, c.size, "sfdisk")
			c.make(t, device)
			before := content(t, file)
			err := ensureFileSystem(t.Context(), device, "ext4")
			if err == nil || !strings.Contains(err.Error(), c.says) {
				t.Errorf("%v, want %q", err, c.says)
			}
			if content(t, file) != before {
				t.Error("the disk has changed")
			}
		})
	}
}

// lvm is the label of a physical volume, of which blkid checks the checksum.
const lvm = "LABELONE\x01\x00\x00\x00\x00\x00\x00\x00\x73\xac\xa8\x28\x20\x00\x00\x00LVM2 001"

// A disk whose formatting was cut at any moment is formatted again.
func TestFormattingIsCut(t *testing.T) {
	for _, kind := range []string{"ext4", "xfs"} {
		t.Run(kind, func(t *testing.T) {
			cut := 0
			for after := time.Duration(0); after < 60*time.Millisecond; after += 4 * time.Millisecond {
				device, _ := loop(t, gib, "mkfs."+kind)
				ctx, cancel := context.WithTimeout(t.Context(), after)
				if err := write(device, formatMarker, markerOffset(gib)); err != nil {
					t.Fatal(err)
				}
				if format(ctx, device, kind, gib) != nil {
					cut++
				}
				cancel()
				if err := ensureFileSystem(t.Context(), device, kind); err != nil {
					t.Errorf("after %s: %v", after, err)
				}
				_, interrupted, err := inspect(device)
				if interrupted || err != nil {
					t.Errorf("after %s: the mark is still there, %v", after, err)
				}
				_, end := mount(t, device)
				end()
			}
			if cut == 0 {
				t.Error("no attempt was cut")
			}
		})
	}
}

// Directories move to a disk once, as they are. What is on the disk then stays.
func TestFill(t *testing.T) {
	device, _ := loop(t, gib)
	dir := t.TempDir()
	text := func(path, text string) {
		t.Helper()
		if err := os.WriteFile(path, []byte(text), 0o640); err != nil {
			t.Fatal(err)
		}
	}
	text(dir+"/image", "of the AMI")
	if err := ensureFileSystem(t.Context(), device, "ext4"); err != nil {
		t.Fatal(err)
	}
	dirs := []string{dir, dir + "-that-is-not-there"}
	for range 2 {
		if err := copyDirs(t.Context(), device, dirs); err != nil {
			t.Fatal(err)
		}
		text(dir+"/image", "changed below")
	}
	at, _ := mount(t, device)
	if got, err := os.ReadFile(at + dir + "/image"); string(got) != "of the AMI" {
		t.Errorf("%q, %v", got, err)
	}
	if info, err := os.Stat(at + dirs[1]); err != nil || !info.IsDir() {
		t.Error(err)
	}
}

func TestFind(t *testing.T) {
	root := facts.Disk{Name: "nvme0n1", Path: "/dev/nvme0n1", VolumeID: "vol-0a"}
	data := facts.Disk{Name: "nvme2n1", Path: "/dev/nvme2n1", VolumeID: "vol-0b"}
	own := facts.Disk{Name: "nvme1n1", Path: "/dev/nvme1n1", Model: instanceStoreModel}
	xen := []facts.Disk{{Name: "xvda", Path: "/dev/xvda"}, {Name: "xvdc", Path: "/dev/xvdc"}, {Name: "xvdf", Path: "/dev/xvdf"}}
	for _, c := range []struct {
		disks            []facts.Disk
		id, device, want string
	}{
		{[]facts.Disk{root, own, data}, "vol-0b", "/dev/sdf", "/dev/nvme2n1"},
		{[]facts.Disk{root, own, {Name: "sdf", Path: "/dev/sdf"}}, "vol-0b", "/dev/sdf", ""},
		{[]facts.Disk{root, own}, InstanceStore, "", "/dev/nvme1n1"},
		{[]facts.Disk{root, data}, InstanceStore, "", ""},
		{xen, "vol-0b", "/dev/sdf", "/dev/xvdf"},
		{xen, "vol-0b", "/dev/xvdc", "/dev/xvdc"},
		{xen, "vol-0b", "xvdc", "/dev/xvdc"},
		{xen, "vol-0b", "/dev/sdg", ""},
		{xen, InstanceStore, "", ""},
		{append(xen, own), InstanceStore, "", "/dev/nvme1n1"},
	} {
		if got := Find(c.disks, c.id, c.device); got != c.want {
			t.Errorf("%s at %s is %q, want %q", c.id, c.device, got, c.want)
		}
	}
}

func TestBegunIsABlock(t *testing.T) {
	if len(formatMarker) != block || !bytes.HasSuffix(formatMarker, []byte{0}) {
		t.Errorf("%d bytes", len(formatMarker))
	}
}

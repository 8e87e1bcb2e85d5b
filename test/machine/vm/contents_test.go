//go:build vm

package vm

import (
	"bytes"
	"encoding/json"
	"os"
	"path/filepath"
	"testing"

	"rekindle/operator/bake"
	"rekindle/test/machine/image/disk"
)

// The mounted image passes bake.Check and has the contents it claims. The inodes and timestamps in its asset record match the disk, so the
// first boot finds everything in place.
func TestImage(t *testing.T) {
	root := disk.Mount(t, image())
	found, err := bake.Check(root, nil)
	if err != nil || len(found) > 0 {
		t.Fatalf("%v %v", found, err)
	}
	if info, err := os.Stat(root); err != nil || info.Mode().Perm() != 0o755 {
		t.Errorf("/ is %v, %v: no user but root would get anywhere", info.Mode(), err)
	}
	if id, err := os.ReadFile(root + "/etc/machine-id"); err != nil || len(id) > 0 {
		t.Errorf("machine-id: %q %v", id, err)
	}
	for _, pattern := range []string{"/etc/ssh/ssh_host_*", "/tmp/*", "/var/log/*.log", "/run/*", "/var/lib/apt/lists/*"} {
		if left, _ := filepath.Glob(root + pattern); len(left) > 0 {
			t.Errorf("the image holds %v", left)
		}
	}
	if link, err := os.Readlink(root + "/etc/systemd/system/multi-user.target.wants/rekindle.service"); err != nil {
		t.Errorf("the unit is not enabled: %q %v", link, err)
	}
	var record struct {
		Assets map[string]struct {
			Stamp   stamp
			Entries map[string]struct{ Stamp stamp }
		}
	}
	data, err := os.ReadFile(root + "/var/lib/rekindle/applied.json")
	if err == nil {
		err = json.Unmarshal(data, &record)
	}
	if err != nil || len(record.Assets) < 5 {
		t.Fatalf("%d assets: %v", len(record.Assets), err)
	}
	for p, asset := range record.Assets {
		if asset.Entries == nil {
			asset.Stamp.compare(t, root+p)
		}
		for name, entry := range asset.Entries {
			if entry.Stamp != (stamp{}) {
				entry.Stamp.compare(t, filepath.Join(root+p, name))
			}
		}
	}
	imported(t, root)
}

// imported checks that containerd's baked store has the container images and their layers. The agent must have recorded them too, or the
// first boot would import them again.
func imported(t *testing.T, root string) {
	t.Helper()
	var record bake.Record
	data, err := os.ReadFile(root + "/etc/rekindle/baked.json")
	if err == nil {
		err = json.Unmarshal(data, &record)
	}
	if err != nil || len(record.Images) < 5 {
		t.Fatalf("baked.json: %v %s", err, data)
	}
	containerd, err := os.ReadFile(root + "/var/lib/containerd/io.containerd.metadata.v1.bolt/meta.db")
	if err != nil {
		t.Fatal(err)
	}
	known, err := os.ReadFile(root + "/var/lib/rekindle/images.json")
	if err != nil {
		t.Fatal(err)
	}
	for _, image := range []string{"/pause:", "/kube-apiserver:", "/kube-proxy:", "/coredns:", "/etcd:"} {
		for where, has := range map[string][]byte{"containerd": containerd, "images.json": known} {
			if !bytes.Contains(has, []byte(image)) {
				t.Errorf("%s has no image %s", where, image)
			}
		}
	}
	const layers = "/var/lib/containerd/io.containerd.snapshotter.v1.overlayfs/snapshots/*/fs/usr/local/bin/"
	if found, _ := filepath.Glob(root + layers + "kube-apiserver"); len(found) != 1 {
		t.Errorf("the layer of kube-apiserver was not unpacked once: %v", found)
	}
}

//go:build image

package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"rekindle/operator/bake"
	"rekindle/test/machine/image/disk"
)

// Debian's Packer builds an image over SSH in an emulated machine. The disk must pass the bake check after shutdown, which catches files
// written while shutting down. The test logs the build time.
func TestPacker(t *testing.T) {
	work := t.TempDir()
	sh := func(script string) {
		t.Helper()
		c := exec.Command("sh", "-ec", script)
		c.Dir = work
		c.Env = append(os.Environ(), "CHECKPOINT_DISABLE=1", "TMPDIR="+work)
		c.Stdout, c.Stderr = os.Stdout, os.Stderr
		if err := c.Run(); err != nil {
			t.Fatalf("%s: %v", script, err)
		}
	}
	sh("ssh-keygen -q -t ed25519 -N '' -f id")
	o := tool(t, work)
	o.Key, o.Only = work+"/id.pub", "upload"
	if err := build(t.Context(), o); err != nil {
		t.Fatal(err)
	}
	cache, err := filepath.Abs(*cacheDir)
	if err != nil {
		t.Fatal(err)
	}
	repository, err := filepath.Abs("../../..")
	if err != nil {
		t.Fatal(err)
	}
	sh("mkdir -p packer bin out/image; " + repository + "/packer/readable.sh packer; mv id out/image; ln -s " + cache + "/base.img out/image/base.img; " +
		"cp " + cache + "/upload/rekindle bin; cp -r " + cache + "/upload/systemd systemd; cp -r " + cache + "/upload/store out/image")
	start := time.Now()
	sh("packer build -color=false -only=rekindle.qemu.debian -var version=v1 -var kubernetes_version=1.37.3 -var 'roles=[\"tool\"]' " +
		"-var accelerator=tcg -var install_packages=false -var import_images=false packer")
	t.Logf("packer build: %s", time.Since(start).Round(time.Second))
	sh("qemu-img convert -O raw out/image/packer/rekindle.qcow2 disk.raw")
	found, err := bake.Check(disk.Mount(t, work+"/disk.raw"), nil)
	if err != nil || len(found) > 0 {
		t.Errorf("%v %v", found, err)
	}
}

// Package disk inspects disk images created by test/machine/image/base.sh.
package disk

import (
	"os/exec"
	"testing"
)

// Mount mounts an image's file system read-only and returns the mount point.
func Mount(t *testing.T, image string) (root string) {
	t.Helper()
	root = t.TempDir()
	if out, err := exec.CommandContext(t.Context(), "mount", "-o", "loop,ro,noload,offset=1048576", image, root).CombinedOutput(); err != nil {
		t.Fatalf("mount: %v: %s", err, out)
	}
	t.Cleanup(func() {
		if out, err := exec.Command("umount", root).CombinedOutput(); err != nil { //nolint:noctx // the test's context has ended
			t.Errorf("umount: %v: %s", err, out)
		}
	})
	return root
}

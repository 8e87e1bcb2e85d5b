package datadir

import (
	"os"
	"path/filepath"
	"testing"
)

// A directory with a missing volume or another program's data is never reported as empty, because the node would then join or restore.
func TestWhatIsNotEmpty(t *testing.T) {
	for name, c := range map[string]struct{ path, says string }{
		"no volume":          {"main/" + NotMounted, "is not mounted"},
		"no volume for both": {NotMounted, "is not mounted"},
		"kOps":               {"main/data/EwxAVzRf/member/snap/db", "etcd-manager"},
	} {
		t.Run(name, func(t *testing.T) {
			root := t.TempDir()
			if found, err := Inspect(t.Context(), filepath.Join(root, "main"), Options{}); err != nil || found.State != Empty {
				t.Fatalf("before: %+v, %v", found, err)
			}
			path := filepath.Join(root, c.path)
			if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
				t.Fatal(err)
			}
			if err := os.WriteFile(path, []byte("x"), 0o600); err != nil {
				t.Fatal(err)
			}
			if found, err := Inspect(t.Context(), filepath.Join(root, "main"), Options{}); err == nil || !has(err.Error(), c.says) {
				t.Errorf("%+v, %v", found, err)
			}
		})
	}
}

package mirror

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"oras.land/oras-go/v2/registry/remote/auth"

	"rekindle/operator/directory/layout"
)

// An interrupted upgrade of a program leaves the old file behind. The next run must not mistake it for a user-supplied file.
func TestInterruptedUpgrade(t *testing.T) {
	o := Options{Dir: t.TempDir(), Parallel: 1}
	path := "containerd/linux/amd64/containerd.tar.gz"
	if err := os.MkdirAll(filepath.Join(o.Dir, filepath.Dir(path)), 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(o.Dir, path), []byte("old"), 0o600); err != nil {
		t.Fatal(err)
	}
	sum := strings.Repeat("a", 64)
	p := program{name: "containerd", object: path, address: "https://host/new", version: "9.9.9"}
	m := &Mirror{layout: new(layout.Layout), Options: &o, lock: &Lock{Version: lockVersion}, upstream: &upstream{client: &auth.Client{}},
		items: []*item{{Item: Item{Path: path, From: p.address, Digest: "sha256:" + sum, SHA256: sum, Size: 3}, program: p, programs: []program{p}}}}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if err := m.Gather(ctx); err == nil {
		t.Fatal("it gathered without a server")
	}
	lock, err := o.readLock()
	if err != nil {
		t.Fatal(err)
	}
	next := &Mirror{Options: &o, lock: lock}
	again := &item{Item: Item{Path: path}, programs: []program{p}}
	if err := next.lookUp(t.Context(), again); err != nil || again.Here || again.SHA256 != sum {
		t.Errorf("%+v, %v", again, err)
	}
}

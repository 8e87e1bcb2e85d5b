package readahead_test

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"rekindle/agent/host"
	"rekindle/agent/host/readahead"
	"rekindle/agent/node/nodetest"
)

// The list of programs follows the roles: a path or a command that changes there must not silently drop out.
func TestRolesReadTheirOwnPrograms(t *testing.T) {
	h := host.New(t.TempDir())
	for _, name := range strings.Fields(`1/fs/pause 2/fs/usr/local/bin/etcd 3/fs/usr/local/bin/kube-apiserver 4/fs/usr/local/bin/kube-proxy
		5/fs/usr/local/bin/kube-scheduler 6/fs/usr/local/bin/kube-controller-manager 7/fs/usr/local/bin/application`) {
		file := filepath.Join(h.Root(), "var/lib/containerd/io.containerd.snapshotter.v1.overlayfs/snapshots", name)
		if err := errors.Join(os.MkdirAll(filepath.Dir(file), 0o755), os.WriteFile(file, nil, 0o755)); err != nil {
			t.Fatal(err)
		}
	}

	const runtime, network = "containerd ctr kubelet containerd-shim-runc-v2 runc pause ", " loopback ptp host-local portmap"
	for role, want := range map[string]string{
		"master": runtime + "etcd kube-apiserver kube-controller-manager kube-proxy kube-scheduler" + network,
		"minion": runtime + "kube-proxy" + network,
	} {
		var names []string
		for file := range readahead.Programs(h, nodetest.Planned(t, role, "").Want) {
			names = append(names, filepath.Base(file))
		}
		if got := strings.Join(names, " "); got != want {
			t.Errorf("%s reads\n%s, want\n%s", role, got, want)
		}
	}
}

func TestCommandsThatAreOneProgram(t *testing.T) {
	h := host.New(t.TempDir())
	dir := filepath.Join(h.Root(), "var/lib/containerd/io.containerd.snapshotter.v1.overlayfs/snapshots/1/fs/usr/local/bin")
	err := os.MkdirAll(dir, 0o755)
	for name, target := range map[string]string{"kube-apiserver": "kubernetes", "kube-scheduler": "kubernetes", "kube-proxy": "/dev/sda"} {
		err = errors.Join(err, os.Symlink(target, filepath.Join(dir, name)))
	}
	if err != nil {
		t.Fatal(err)
	}

	got := strings.Join(slices.Collect(readahead.Programs(h, nodetest.Planned(t, "master", "").Want)), " ")
	if strings.Count(got, dir+"/kubernetes") != 1 || strings.Contains(got, "/dev/sda") {
		t.Errorf("got %s, want the one program once, and nothing outside the layer", got)
	}
}

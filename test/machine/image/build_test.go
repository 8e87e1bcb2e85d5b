//go:build image

// These tests build images with real tools. They need root, loop devices, debootstrap, syslinux and QEMU. Run them with `go test -tags
// image -timeout 30m ./machine/image`. Package vm tests the contents and the boot of the Kubernetes image.
package main

import (
	"context"
	"flag"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"rekindle/agent/assets"
	"rekindle/operator/bake"
	"rekindle/test/machine/image/disk"
)

var (
	cacheDir = flag.String("cache", "/var/tmp/rekindle-machine/image", "where Debian's packages are kept; all clones share the default")
	binary   = flag.String("binary", "../../../bin/rekindle", "the agent")
)

// published is the content of the test store, by path: a role with one program.
var published = map[string]string{
	"cluster.yaml":         "kubernetes: {version: 1.37.3}\n",
	"tools/hello":          "#!/bin/sh\necho hello\n",
	"roles/tool/role.yaml": "description: a machine with one program\nassets: [{object: tools/hello, path: /opt/hello}]\n",
}

// tool publishes the role and returns the options that build its image.
func tool(t *testing.T, work string) options {
	t.Helper()
	for name, text := range published {
		path := filepath.Join(work, "publish", name)
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	target, err := assets.ParseTarget("dir://"+work+"/store", nil)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := assets.Publish(t.Context(), assets.PublishOptions{Dir: work + "/publish", Target: target, Parallel: 1}); err != nil {
		t.Fatal(err)
	}
	return options{Out: work + "/tool.img", Cache: *cacheDir, Binary: *binary, Repository: "../../..", Roles: "tool", Store: "dir://" + work + "/store"}
}

// Processes that start on the host during a build do not keep the image's disk busy.
func TestBusyMachine(t *testing.T) {
	o := tool(t, t.TempDir())
	others := copyMounts(t)
	err := build(t.Context(), o)
	others()
	if err != nil {
		t.Fatal(err)
	}
	root := disk.Mount(t, o.Out)
	if found, err := bake.Check(root, nil); err != nil || len(found) > 0 {
		t.Errorf("%v %v", found, err)
	}
	if out, err := exec.CommandContext(t.Context(), root+"/opt/hello").Output(); err != nil || string(out) != "hello\n" {
		t.Errorf("%s %v", out, err)
	}
}

// copyMounts starts four processes per second until end is called. Each copies the host's mounts, as systemd and systemd-nspawn do.
func copyMounts(t *testing.T) (end func()) {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	var all sync.WaitGroup
	all.Go(func() {
		for ctx.Err() == nil {
			all.Go(func() {
				if out, err := exec.CommandContext(ctx, "unshare", "--mount", "sleep", "5").CombinedOutput(); err != nil && ctx.Err() == nil {
					t.Errorf("unshare: %v: %s", err, out)
				}
			})
			select {
			case <-ctx.Done():
			case <-time.After(250 * time.Millisecond):
			}
		}
	})
	return func() {
		cancel()
		all.Wait()
	}
}

// Package readahead reads the programs that a boot is about to start, many blocks at a time.
//
// An EBS volume loads each block of its AMI from S3 on first use. A program that starts touches one block after the other, and a boot
// starts one program after the other, so the waits add up. Reads that overlap take hardly longer than one.
package readahead

import (
	"iter"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"sigs.k8s.io/yaml"

	"rekindle/agent/host"
	"rekindle/agent/plan"
)

// Unit reads the agent's own program before the agent starts. Operators mask it to turn off all reading ahead.
const Unit = "rekindle-readahead.service"

const (
	manifestDir = "/etc/kubernetes/manifests"
	kubelet     = "/usr/local/bin/kubelet"
	// layers matches the unpacked layers of containerd's default snapshotter. Only a running containerd could tell which are an
	// image's, and that would be too late.
	layers = "var/lib/containerd/io.containerd.snapshotter.v1.overlayfs/snapshots/*/fs"
)

// The programs that assets bring, in the order in which a boot starts them.
var (
	beforePods = []string{"/usr/local/bin/etcd", "/opt/containerd/bin/containerd", "/opt/containerd/bin/ctr", kubelet,
		"/opt/containerd/bin/containerd-shim-runc-v2", "/usr/local/sbin/runc"}
	afterPods = []string{"/opt/cni/bin/loopback", "/opt/cni/bin/ptp", "/opt/cni/bin/host-local", "/opt/cni/bin/portmap"}
)

// Programs yields the real paths of the programs that a boot with this plan starts, most urgent first. Some may not exist. It looks
// for them only as it goes, because directories are slow to read too.
func Programs(h *host.Host, want *plan.Plan) iter.Seq[string] {
	return func(yield func(string) bool) {
		for _, find := range []func() []string{
			func() []string { return installed(h, want, beforePods) },
			func() []string { return unpacked(h, want) },
			func() []string { return installed(h, want, afterPods) },
		} {
			for _, file := range find() {
				if !yield(file) {
					return
				}
			}
		}
	}
}

// installed returns those of the programs that the plan's assets bring.
func installed(h *host.Host, want *plan.Plan, programs []string) (files []string) {
	for _, program := range programs {
		if real, err := h.Path(program); err == nil && brings(want, program) {
			files = append(files, real)
		}
	}
	return files
}

func brings(want *plan.Plan, program string) bool {
	return slices.ContainsFunc(want.Assets, func(a plan.Asset) bool {
		ownDir := a.Unpack && a.Path != path.Dir(kubelet) // crictl is unpacked beside other roles' programs
		return a.Path == program || ownDir && strings.HasPrefix(program, a.Path+"/")
	})
}

// unpacked returns the sandbox's and the static pods' programs. Kubernetes' and etcd's images have them in /usr/local/bin.
func unpacked(h *host.Host, want *plan.Plan) (files []string) {
	if !brings(want, kubelet) {
		return nil
	}

	names := []string{"pause"}
	for _, command := range commands(want) {
		names = append(names, path.Join("usr/local/bin", path.Base(command)))
	}
	for _, name := range names {
		found, _ := filepath.Glob(filepath.Join(h.Root(), layers, name)) // a command that is no valid pattern matches nothing
		for _, file := range found {
			if file = programOf(file); !slices.Contains(files, file) {
				files = append(files, file)
			}
		}
	}
	return files
}

// programOf follows a link to a file in the same directory, as an image has it whose commands are all one program. Other links may
// lead out of the layer.
func programOf(file string) string {
	target, err := os.Readlink(file)
	if err != nil || strings.Contains(target, "/") {
		return file
	}
	return filepath.Join(filepath.Dir(file), target)
}

// commands returns the programs of the plan's static pods. The plan lists files by name, so etcd comes first, and then the API server.
func commands(want *plan.Plan) (all []string) {
	for _, f := range want.Files {
		var pod struct {
			Spec struct{ Containers []struct{ Command []string } }
		}
		if path.Dir(f.Path) != manifestDir || yaml.Unmarshal([]byte(f.Content), &pod) != nil {
			continue
		}
		for _, c := range pod.Spec.Containers {
			if len(c.Command) > 0 && !slices.Contains(all, c.Command[0]) {
				all = append(all, c.Command[0])
			}
		}
	}
	return all
}

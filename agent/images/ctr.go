package images

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"strings"

	"rekindle/agent/host"
)

// Program is the path of ctr, the CLI that ships with containerd.
const Program = "/opt/containerd/bin/ctr"

// Labels of an image in containerd's store.
const (
	pinnedLabel  = "io.cri-containerd.pinned=pinned" // internal/cri/labels in containerd's source
	managedLabel = "io.cri-containerd.image=managed"
	archiveLabel = "rekindle.archive" // digest of the archive that the image came from
)

// platformFlag limits an import to this machine's architecture. Otherwise ctr also wants the images that an archive's index lists for
// 386 or for 32-bit arm, because the machine could run them (containerd/containerd#7543).
const platformFlag = "--platform=linux/" + runtime.GOARCH

// Ctr runs ctr with arguments, and returns what it printed to standard output. Its error holds what it printed to
// standard error.
type Ctr func(ctx context.Context, args ...string) ([]byte, error)

// image is a name in containerd's store.
type image struct {
	name    string
	digest  string // of the manifest or index that the name refers to
	pinned  bool
	managed bool // the CRI plugin knows it
}

// alias reports whether the CRI plugin generated the name: sha256:ID or NAME@sha256:DIGEST.
func (i image) alias() bool { return strings.Contains(i.name, "sha256:") }

func find(all []image, name string) *image {
	for i := range all {
		if all[i].name == name {
			return &all[i]
		}
	}
	return nil
}

func (c Ctr) do(ctx context.Context, args ...string) ([]byte, error) {
	out, err := c(ctx, append([]string{"--namespace=k8s.io"}, args...)...)
	if err != nil {
		return nil, fmt.Errorf("ctr %s: %w", strings.Join(args[:2], " "), err)
	}
	return out, nil
}

// list returns the images in containerd's store.
func (c Ctr) list(ctx context.Context) ([]image, error) {
	out, err := c.do(ctx, "images", "list")
	if err != nil {
		return nil, err
	}
	return parseList(out)
}

// parseList reads the table REF TYPE DIGEST SIZE PLATFORMS LABELS.
func parseList(out []byte) (all []image, err error) {
	for n, line := range strings.Split(strings.TrimSpace(string(out)), "\n") {
		fields := strings.Fields(line)
		if n == 0 {
			if len(fields) < 3 || fields[0] != "REF" || fields[2] != "DIGEST" {
				return nil, fmt.Errorf("ctr images list: %q is not the table of images that containerd 1 and 2 print", line)
			}
			continue
		}
		if len(fields) < 3 {
			return nil, fmt.Errorf("ctr images list: %q has no digest", line)
		}
		labels := strings.Split(fields[len(fields)-1], ",")
		all = append(all, image{
			name: fields[0], digest: fields[2], pinned: slices.Contains(labels, pinnedLabel), managed: slices.Contains(labels, managedLabel),
		})
	}
	return all, nil
}

// load imports an archive, pins its images, and returns their names. real is the archive's path as seen by this process.
//
// With --local, ctr unpacks the archive itself, which is about twice as fast as containerd's transfer service. Layers stay in
// containerd's store after unpacking, because a node may be configured with a different snapshotter than ctr uses.
func (c Ctr) load(ctx context.Context, a Archive, real string) ([]string, error) {
	origin := archiveLabel + "=" + a.SHA256
	_, err := c.do(ctx, "images", "import", "--local", platformFlag, "--label="+pinnedLabel, "--label="+origin, a.Path)
	if err != nil && strings.Contains(err.Error(), "flag provided but not defined") {
		return c.loadUnlabelled(ctx, a, real)
	}
	if err != nil {
		return nil, err
	}
	out, err := c.do(ctx, "images", "list", "--quiet", fmt.Sprintf("labels.%q==%s", archiveLabel, a.SHA256))
	return lines(out), err
}

// loadUnlabelled is load for containerd 1, whose import takes no labels.
func (c Ctr) loadUnlabelled(ctx context.Context, a Archive, real string) ([]string, error) {
	ids, err := listArchive(real, true)
	if err != nil {
		return nil, err
	}
	names := slices.Sorted(maps.Keys(ids))
	if _, err := c.do(ctx, "images", "import", platformFlag, a.Path); err != nil {
		return nil, err
	}
	for _, name := range names {
		if err := c.pin(ctx, name); err != nil {
			return nil, err
		}
	}
	return names, nil
}

func (c Ctr) pin(ctx context.Context, name string) error {
	_, err := c.do(ctx, "images", "label", name, pinnedLabel)
	return err
}

func (c Ctr) remove(ctx context.Context, names []string) error {
	if len(names) == 0 {
		return nil
	}
	_, err := c.do(ctx, append([]string{"images", "remove"}, names...)...)
	return err
}

// imagesInUse returns one image name for each container, running or not.
func (c Ctr) imagesInUse(ctx context.Context) (names []string, err error) {
	out, err := c.do(ctx, "containers", "list")
	if err != nil {
		return nil, err
	}
	for n, line := range lines(out) { // CONTAINER IMAGE RUNTIME
		if fields := strings.Fields(line); n > 0 && len(fields) > 1 {
			names = append(names, fields[1])
		}
	}
	return names, nil
}

func lines(out []byte) []string {
	out = bytes.TrimSpace(out)
	if len(out) == 0 {
		return nil
	}
	return strings.Split(string(out), "\n")
}

// OnNode returns a Ctr that runs the node's ctr. On a simulated node it passes the root directory in the environment.
func OnNode(h *host.Host) Ctr {
	return func(ctx context.Context, args ...string) ([]byte, error) {
		program, err := h.Path(Program)
		if err != nil {
			return nil, err
		}
		c := exec.CommandContext(ctx, program, args...)
		if h.Simulated() {
			c.Env = append(os.Environ(), host.RootEnv+"="+h.Root())
		}
		return Output(c)
	}
}

// Output runs a command and returns its output and error as Ctr specifies.
func Output(c *exec.Cmd) ([]byte, error) {
	const maxBytes = 400 // bytes from the end of stderr, where the reason is
	out, err := c.Output()
	if exit, ok := errors.AsType[*exec.ExitError](err); ok {
		stderr := bytes.TrimSpace(exit.Stderr)
		err = fmt.Errorf("%w: %s", err, stderr[max(0, len(stderr)-maxBytes):])
	}
	return out, err
}

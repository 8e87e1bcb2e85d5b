package bake

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"regexp"
	"strings"

	"rekindle/agent/apply"
)

// sameLabels gives containerd's programs the labels that they would have as the system's package, as in the EKS AMI. It is the line that
// `semanage fcontext --add --equal /usr/bin /opt/containerd/bin` writes.
const sameLabels = "/opt/containerd/bin /usr/bin\n"

var policyName = regexp.MustCompile(`(?m)^SELINUXTYPE=(\w+)`)

// namePrograms tells SELinux's policy where containerd is, if the image has a policy.
func (b *baker) namePrograms(ctx context.Context) error {
	config, err := b.host.Read("/etc/selinux/config")
	name := policyName.FindSubmatch(config)
	if name == nil {
		if errors.Is(err, fs.ErrNotExist) {
			return nil
		}
		return err
	}

	dir := fmt.Sprintf("/etc/selinux/%s/contexts/files", name[1])
	if files, err := b.host.List(dir); len(files) == 0 {
		return err
	}
	file := path.Join(dir, "file_contexts.subs")
	lines, err := b.host.Read(file)
	switch {
	case err != nil && !errors.Is(err, fs.ErrNotExist):
		return err
	case strings.Contains(string(lines), sameLabels):
		return nil
	}
	return b.write(ctx, apply.File{Path: file, Mode: 0o644, Content: append([]byte(sameLabels), lines...)})
}

// relabel labels all that a bake may have written, on a builder that runs SELinux.
func (b *baker) relabel(ctx context.Context) error {
	if b.Dry {
		return nil
	}
	return b.host.Relabel(ctx, []string{"/usr/bin/rekindle"}, []string{"/etc", "/opt", "/usr/lib/systemd", "/usr/local", "/var"})
}

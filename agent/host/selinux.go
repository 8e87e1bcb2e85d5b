package host

import (
	"context"
	"fmt"
	"os/exec"
	"strings"
)

// selinuxSwitch exists while the kernel runs SELinux, also in permissive mode.
const selinuxSwitch = "/sys/fs/selinux/enforce"

// HasSELinux reports whether the host is this machine, and runs SELinux.
func (h *Host) HasSELinux() bool { return !h.Simulated() && !isAbsent(selinuxSwitch) }

// Relabel gives entries, and all entries below trees, the labels that SELinux's policy names. A renamed file has kept the label of its
// temporary name, and a new file system has none. Relabel skips paths that do not exist, and does nothing without SELinux.
func (h *Host) Relabel(ctx context.Context, entries, trees []string) error {
	if !h.HasSELinux() {
		return nil
	}

	for flags, paths := range map[string][]string{"-i0f": entries, "-Ri0f": trees} {
		if len(paths) == 0 {
			continue
		}
		restore := exec.CommandContext(ctx, "restorecon", flags, "-")
		restore.Stdin = strings.NewReader(strings.Join(paths, "\x00") + "\x00")
		if out, err := restore.CombinedOutput(); err != nil {
			return fmt.Errorf("restorecon: %w: %.300s; check that the image has policycoreutils", err, strings.Join(strings.Fields(string(out)), " "))
		}
	}
	return nil
}

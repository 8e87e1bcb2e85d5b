// Package image creates an instance's disk contents before its first boot: the parts of a Debian AMI that the agent and its units use.
package image

import (
	"fmt"
	"os"
	"path/filepath"

	"rekindle/test/lab/binaries"
)

// Options say what is in an image.
type Options struct {
	Standin string            // the binary that takes the place of systemd's helpers
	Agent   string            // the agent binary, which some units also run
	Files   map[string]string // more files, by path
}

// units holds the Debian units that roles start or use for ordering.
var units = map[string]string{
	"systemd-sysctl.service": `[Unit]
Description=Apply Kernel Variables

[Service]
Type=oneshot
RemainAfterExit=yes
ExecStart=/usr/lib/systemd/systemd-sysctl
`,
	"systemd-modules-load.service": `[Unit]
Description=Load Kernel Modules

[Service]
Type=oneshot
RemainAfterExit=yes
ExecStart=/usr/lib/systemd/systemd-modules-load
`,
}

var files = map[string]string{
	"/etc/os-release": `PRETTY_NAME="Debian GNU/Linux 13 (trixie)"
NAME="Debian GNU/Linux"
VERSION_ID="13"
VERSION_CODENAME=trixie
ID=debian
`,
	"/etc/hosts":       "127.0.0.1 localhost\n::1 localhost ip6-localhost ip6-loopback\n",
	"/etc/resolv.conf": "nameserver 127.0.0.53\noptions edns0 trust-ad\n",
	"/etc/machine-id":  "",
}

// running holds the contents of /run before the agent starts.
var running = map[string]string{
	// What systemd-resolved learned from DHCP: the address of the VPC's resolver.
	"/run/systemd/resolve/resolv.conf": "nameserver 169.254.169.253\n",
}

// Boot resets the directories that do not survive a power loss.
func Boot(root string) error {
	for _, dir := range []string{"/run", "/tmp"} {
		if err := os.RemoveAll(filepath.Join(root, dir)); err != nil {
			return fmt.Errorf("image: %w", err)
		}
		if err := os.MkdirAll(filepath.Join(root, dir), 0o755); err != nil {
			return fmt.Errorf("image: %w", err)
		}
	}
	for path, text := range running {
		if err := write(root, path, text); err != nil {
			return err
		}
	}
	return nil
}

var dirs = []string{
	"/etc/systemd/system", "/etc/sysctl.d", "/etc/modules-load.d", "/opt", "/run", "/tmp", "/usr/local/bin",
	"/usr/lib/sysctl.d", "/usr/lib/modules-load.d", "/var/lib", "/var/log",
}

// Make populates root, creating it if needed.
func Make(root string, o Options) error {
	for _, dir := range dirs {
		if err := os.MkdirAll(filepath.Join(root, dir), 0o755); err != nil {
			return fmt.Errorf("image: %w", err)
		}
	}
	for name, text := range units {
		if err := write(root, "/usr/lib/systemd/system/"+name, text); err != nil {
			return err
		}
	}
	for _, set := range []map[string]string{files, running, o.Files} {
		for path, text := range set {
			if err := write(root, path, text); err != nil {
				return err
			}
		}
	}
	for path, program := range map[string]string{
		"usr/lib/systemd/systemd-sysctl": o.Standin, "usr/lib/systemd/systemd-modules-load": o.Standin, "usr/bin/rekindle": o.Agent,
	} {
		if err := place(program, filepath.Join(root, path)); err != nil {
			return fmt.Errorf("image: %w", err)
		}
	}
	return nil
}

func write(root, path, text string) error {
	path = filepath.Join(root, path)
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return fmt.Errorf("image: %w", err)
	}
	if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
		return fmt.Errorf("image: %w", err)
	}
	return nil
}

// place installs a program.
func place(from, to string) error {
	if err := os.MkdirAll(filepath.Dir(to), 0o755); err != nil {
		return err
	}
	return binaries.Link(from, to)
}

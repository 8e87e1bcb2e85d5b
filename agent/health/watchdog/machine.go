package watchdog

import (
	"errors"
	"io/fs"
	"slices"
	"strings"

	"rekindle/agent/apply"
	"rekindle/agent/host"
)

// devices are the watchdog devices that systemd tries.
var devices = []string{"/dev/watchdog0", "/dev/watchdog"}

// HasDevice reports whether the machine has a watchdog device. It does not open the device, because opening arms the watchdog.
func HasDevice(h *host.Host) bool {
	return slices.ContainsFunc(devices, func(device string) bool {
		is, err := h.Stat(device)
		return err == nil && is.Kind != apply.KindNone
	})
}

// OwnsKernel reports whether the machine has a kernel of its own: it is neither simulated nor a container.
func OwnsKernel(h *host.Host) bool {
	manager, err := containerManager(h)
	return !h.Simulated() && err == nil && manager == ""
}

// containerManager returns the name of the program that runs the machine as a container, or "" outside a container. systemd writes the file
// when it starts (https://systemd.io/CONTAINER_INTERFACE).
func containerManager(h *host.Host) (string, error) {
	name, err := h.Read("/run/systemd/container")
	if errors.Is(err, fs.ErrNotExist) {
		return "", nil
	}
	return strings.TrimSpace(string(name)), err
}

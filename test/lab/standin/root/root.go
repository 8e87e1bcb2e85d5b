// Package root lets a stand-in treat a directory as the node's file system. Paths in its flags and files are resolved under REKINDLE_ROOT,
// which the agent's process runner sets.
package root

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
)

// A test that needs its masters to share their objects serves them itself, and writes its address to SharedAPI on every node. The
// stand-in API servers then forward their requests, with the client's name in UserHeader.
const (
	SharedAPI  = "/etc/standin-api"
	UserHeader = "X-Remote-User"
)

// Path maps a path on the node to a path on the host.
func Path(path string) string {
	root := os.Getenv("REKINDLE_ROOT")
	if root == "" || !filepath.IsAbs(path) || path == root || strings.HasPrefix(path, root+"/") {
		return path
	}
	return filepath.Join(root, path)
}

// Listen opens a unix socket on the node. It refers to the directory by file descriptor, so that a long root path does not exceed the
// 107-byte limit on socket names.
func Listen(path string) (net.Listener, error) {
	path = Path(path)
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return nil, err
	}
	if err := os.Remove(path); err != nil && !os.IsNotExist(err) {
		return nil, err
	}
	name, done, err := short(path)
	if err != nil {
		return nil, err
	}
	defer done()
	l, err := net.ListenUnix("unix", &net.UnixAddr{Name: name, Net: "unix"})
	if err != nil {
		return nil, err
	}
	l.SetUnlinkOnClose(false) // the /proc/self/fd path is invalid by then
	return l, nil
}

// Dial connects to a unix socket of the node.
func Dial(path string) (net.Conn, error) {
	name, done, err := short(Path(path))
	if err != nil {
		return nil, err
	}
	defer done()
	return net.Dial("unix", name)
}

func short(path string) (name string, done func(), err error) {
	dir, err := os.Open(filepath.Dir(path))
	if err != nil {
		return "", nil, err
	}
	return fmt.Sprintf("/proc/self/fd/%d/%s", dir.Fd(), filepath.Base(path)), func() { dir.Close() }, nil
}

// Ready tells the service manager that the service has started, as sd_notify(3) does.
func Ready(status string) error {
	name := os.Getenv("NOTIFY_SOCKET")
	if name == "" {
		return nil
	}
	conn, err := net.Dial("unixgram", name)
	if err != nil {
		return fmt.Errorf("notify: %w", err)
	}
	defer conn.Close()
	if _, err := conn.Write([]byte("READY=1\nSTATUS=" + status)); err != nil {
		return fmt.Errorf("notify: %w", err)
	}
	return nil
}

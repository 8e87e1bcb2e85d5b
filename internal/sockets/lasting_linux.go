package sockets

import (
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"os"
	"sync"

	"golang.org/x/sys/unix"
)

// lasting has the sockets of Lasting, by their names at systemd. A released one is nil.
var lasting = struct {
	sync.Mutex
	files map[string]*os.File
}{files: map[string]*os.File{}}

// nameOf returns a socket's name at systemd, which allows no colon.
func nameOf(at netip.AddrPort) string {
	return fmt.Sprintf("tcp-%x-%d", at.Addr().AsSlice(), at.Port())
}

// held returns the socket that this process or an earlier one has opened, or nil.
func held(name string) *os.File {
	file, known := lasting.files[name]
	if inherited := Passed(name); !known && len(inherited) > 0 {
		return inherited[0]
	}
	return file
}

// Lasting listens on a socket that stays open when the listener is closed, and while the agent restarts. Clients then wait in its
// backlog, and no other process can take the port.
func Lasting(at netip.AddrPort, logger *slog.Logger) (net.Listener, error) {
	lasting.Lock()
	defer lasting.Unlock()
	name := nameOf(at)
	if file := held(name); file != nil {
		return net.FileListener(file)
	}

	listener, err := net.ListenTCP("tcp", net.TCPAddrFromAddrPort(at))
	if err != nil {
		return nil, err
	}
	defer listener.Close()
	file, err := listener.File()
	if err != nil {
		return nil, err
	}

	lasting.files[name] = file
	if err := notify("FDSTORE=1\nFDNAME="+name, unix.UnixRights(int(file.Fd()))); err != nil {
		logger.Warn("the port will be closed while the agent restarts", "address", at, "error", err)
	}
	return net.FileListener(file)
}

// Release gives up a socket of Lasting. The port is free once its listeners are closed too.
func Release(at netip.AddrPort) error {
	lasting.Lock()
	defer lasting.Unlock()
	name := nameOf(at)
	file := held(name)
	if file == nil {
		return nil
	}

	lasting.files[name] = nil
	return errors.Join(file.Close(), notify("FDSTOREREMOVE=1\nFDNAME="+name, nil))
}

// notify is sd_pid_notify_with_fds(3), which go-systemd lacks.
func notify(state string, rights []byte) error {
	path := os.Getenv("NOTIFY_SOCKET")
	if path == "" {
		return nil
	}

	socket, err := unix.Socket(unix.AF_UNIX, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return err
	}
	return errors.Join(unix.Sendmsg(socket, []byte(state), rights, &unix.SockaddrUnix{Name: path}, 0), unix.Close(socket))
}

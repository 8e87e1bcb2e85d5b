package vpc

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"runtime"
	"sync"
	"syscall"

	"golang.org/x/sys/unix"
)

// metadata is the address of the instance metadata service.
var metadata = netip.MustParseAddr("169.254.169.254")

// Host is the network of one instance. Close detaches it; its namespace lasts until the last process in it exits.
type Host struct {
	Space
	Address netip.Addr
	vpc     *VPC
	port    *port
	further map[int]*port // by device index
}

// Space is a network namespace that lives as long as it is open, or in use.
type Space struct{ space *os.File }

// Namespace returns a path to the network namespace for nsenter(1) and systemd-nspawn. It is valid while this process lives.
func (s Space) Namespace() string { return fmt.Sprintf("/proc/%d/fd/%d", os.Getpid(), s.space.Fd()) }

// Within calls do on a thread in the namespace. Sockets opened by do stay in that namespace.
func (s Space) Within(do func() error) error { return within(s.space, do) }

// Listen listens on an address in the namespace. Any goroutine may call Accept.
func (s Space) Listen(ctx context.Context, network, address string) (l net.Listener, err error) {
	err = within(s.space, func() error {
		l, err = new(net.ListenConfig).Listen(ctx, network, address)
		return err
	})
	return l, err
}

// ListenIMDS listens on the instance's metadata address.
func (h *Host) ListenIMDS(ctx context.Context) (net.Listener, error) {
	return h.Listen(ctx, "tcp", netip.AddrPortFrom(metadata, 80).String())
}

// Dial connects from inside the namespace. address must not need a DNS lookup.
func (s Space) Dial(ctx context.Context, network, address string) (c net.Conn, err error) {
	err = within(s.space, func() error {
		c, err = new(net.Dialer).DialContext(ctx, network, address)
		return err
	})
	return c, err
}

// Traffic returns the bytes of Ethernet frames that the instance has sent and received.
func (h *Host) Traffic() (sent, received int64) { return h.port.sent.Load(), h.port.received.Load() }

// Close unplugs the instance.
func (h *Host) Close() error {
	err := h.SetInterfaces(nil)
	h.vpc.unplug(h.port)
	return errors.Join(err, h.port.tap.Close(), h.space.Close())
}

// held keeps the garbage collector from closing namespace files, which other processes refer to only by descriptor number.
var held sync.Map

// newNamespace makes a network namespace that lives as long as it is open, or in use.
func newNamespace() (space *os.File, err error) {
	err = alone(func() error {
		if err := unix.Unshare(unix.CLONE_NEWNET); err != nil {
			return fmt.Errorf("network namespace: %w", err)
		}
		space, err = os.Open("/proc/thread-self/ns/net")
		return err
	})
	held.Store(space, true)
	return space, err
}

// within calls do on a thread in a network namespace. Sockets opened by do stay in that namespace.
func within(space *os.File, do func() error) error {
	return alone(func() error {
		if err := unix.Setns(int(space.Fd()), unix.CLONE_NEWNET); err != nil {
			return fmt.Errorf("enter a network namespace: %w", err)
		}
		return do()
	})
}

// alone calls do on a throwaway thread, so a namespace change affects no other goroutine.
func alone(do func() error) error {
	done := make(chan error, 1)
	go func() {
		runtime.LockOSThread() // and never unlocked
		done <- do()
	}()
	return <-done
}

// isolated is set for a process that Isolate started.
const isolated = "REKINDLE_VPC"

// Isolate re-executes the program in a new network namespace. It returns only in the child; the parent exits with the child's exit code.
// Do any work that needs the host's network first, and pass the result in the environment.
func Isolate() {
	if os.Getenv(isolated) != "" {
		if err := bringUp(); err != nil {
			fmt.Fprintln(os.Stderr, "vpc:", err)
			os.Exit(1)
		}
		return
	}
	cmd := exec.Command("/proc/self/exe", os.Args[1:]...)
	cmd.Args[0] = os.Args[0]
	cmd.Stdin, cmd.Stdout, cmd.Stderr = os.Stdin, os.Stdout, os.Stderr
	Apart(cmd)
	err := cmd.Run()
	if exit := (*exec.ExitError)(nil); errors.As(err, &exit) {
		os.Exit(max(exit.ExitCode(), 1))
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "vpc: a network namespace of its own:", err, "(it takes root)")
		os.Exit(1)
	}
	os.Exit(0)
}

// Apart sets up cmd, which must call Isolate, to run in a new network namespace and to die with this process.
func Apart(cmd *exec.Cmd) {
	if cmd.Env == nil {
		cmd.Env = os.Environ()
	}
	cmd.Env = append(cmd.Env, isolated+"=1")
	if cmd.SysProcAttr == nil {
		cmd.SysProcAttr = &syscall.SysProcAttr{}
	}
	cmd.SysProcAttr.Cloneflags |= syscall.CLONE_NEWNET
	cmd.SysProcAttr.Pdeathsig = syscall.SIGKILL
}

// bringUp brings up the loopback interface in a new namespace.
func bringUp() error { return loopback(netip.MustParseAddr("127.0.0.2")) }

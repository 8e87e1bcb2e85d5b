// Package podnet sets up pods with the standard CNI plugins and the configuration from rekindle/agent/network/podnet, and sends traffic from them.
// Nodes are network namespaces in a simulated VPC. It needs root.
package podnet

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/containernetworking/cni/libcni"
	"github.com/google/nftables"
	"github.com/vishvananda/netns"

	"rekindle/agent/network/podnet"
	"rekindle/test/fake/vpc"
)

// plugins is the environment variable that names the CNI plugin directory.
const plugins = "REKINDLE_CNI_PLUGINS"

func TestMain(m *testing.M) {
	if os.Geteuid() != 0 {
		os.Exit(m.Run()) // each test skips itself
	}
	if os.Getenv(plugins) == "" { // build in the parent: Isolate's child has no network to fetch modules
		dir, err := os.MkdirTemp("", "cni")
		if err == nil {
			const all = "github.com/containernetworking/plugins/plugins/"
			build := exec.Command("go", "build", "-o", dir+"/", all+"main/ptp", all+"ipam/host-local", all+"meta/portmap")
			build.Stderr = os.Stderr
			err = build.Run()
		}
		if err == nil {
			err = os.Setenv(plugins, dir)
		}
		if err != nil {
			fmt.Fprintln(os.Stderr, "CNI plugins:", err)
			os.Exit(1)
		}
	}
	vpc.Isolate()
	code := m.Run()
	_ = os.RemoveAll(os.Getenv(plugins))
	os.Exit(code)
}

var (
	nodeAt  = netip.MustParseAddr("10.61.0.10")
	otherAt = netip.MustParseAddr("10.61.16.11")
	outside = netip.MustParseAddr("203.0.113.5")
)

// node is an instance that has pods.
type node struct {
	*vpc.Host
	t     *testing.T
	space netns.NsHandle
	run   string // instead of /run/cni-ipam
	pods  int
}

// world creates a VPC with a node, a second instance, and a host beyond the gateway. The last two reply with the client address they see.
func world(t *testing.T) *node {
	t.Helper()
	v, err := vpc.New(netip.MustParsePrefix("10.61.0.0/16"), outside)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = v.Close() })
	attach := func(at netip.Addr) *vpc.Host {
		host, err := v.Attach(at)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = host.Close() })
		return host
	}
	n := &node{Host: attach(nodeAt), t: t, run: t.TempDir()}
	if n.space, err = netns.GetFromPath(n.Namespace()); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = n.space.Close() })
	other := attach(otherAt)
	serve(t, func() (net.Listener, error) { return other.Listen(t.Context(), "tcp", otherAt.String()+":7") })
	serve(t, func() (net.Listener, error) {
		return new(net.ListenConfig).Listen(t.Context(), "tcp", outside.String()+":7")
	})
	serve(t, func() (net.Listener, error) { return n.ListenIMDS(t.Context()) })
	return n
}

func serve(t *testing.T, listen func() (net.Listener, error)) {
	t.Helper()
	l, err := listen()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = l.Close() })
	go func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			host, _, _ := net.SplitHostPort(c.RemoteAddr().String())
			_, _ = io.WriteString(c, host)
			_ = c.Close()
		}
	}()
}

// in calls do on a thread in a network namespace.
func in(space netns.NsHandle, do func() error) error {
	done := make(chan error)
	go func() {
		runtime.LockOSThread() // and never unlocked: the thread ends with the goroutine
		if err := netns.Set(space); err != nil {
			done <- err
			return
		}
		done <- do()
	}()
	return <-done
}

// pod starts a pod as a container runtime does, and returns its namespace and addresses.
func (n *node) pod(config []byte) (space netns.NsHandle, addresses []netip.Addr) {
	n.t.Helper()
	config = []byte(strings.Replace(string(config), "/run/cni-ipam", n.run, 1))
	list, err := libcni.NetworkConfFromBytes(config)
	if err != nil {
		n.t.Fatal(err)
	}
	var path string
	err = in(n.space, func() (err error) {
		if space, err = netns.New(); err == nil {
			path = fmt.Sprintf("/proc/%d/fd/%d", os.Getpid(), int(space))
		}
		return err
	})
	if err != nil {
		n.t.Fatal(err)
	}
	n.pods++
	cni := libcni.NewCNIConfigWithCacheDir([]string{os.Getenv(plugins)}, filepath.Join(n.run, "cache"), nil)
	err = in(n.space, func() error {
		result, err := cni.AddNetworkList(n.t.Context(), list, &libcni.RuntimeConf{ContainerID: fmt.Sprint("pod", n.pods), NetNS: path, IfName: "eth0"})
		if err != nil {
			return err
		}
		return each(result, func(a netip.Addr) { addresses = append(addresses, a) })
	})
	if err != nil {
		n.t.Fatal(err)
	}
	n.t.Cleanup(func() { _ = space.Close() })
	return space, addresses
}

// ask connects from a namespace and returns the source address that the server saw, or the error text.
func ask(t *testing.T, space netns.NsHandle, to string) (seen string) {
	t.Helper()
	err := in(space, func() error {
		ctx, cancel := context.WithTimeout(t.Context(), 3*time.Second)
		defer cancel()
		c, err := new(net.Dialer).DialContext(ctx, "tcp", to)
		if err != nil {
			return err
		}
		defer c.Close()
		data, err := io.ReadAll(c)
		seen = string(data)
		return err
	})
	if err != nil {
		return err.Error()
	}
	return seen
}

func (n *node) protect(f podnet.Firewall) (changed bool) {
	n.t.Helper()
	c, err := nftables.New(nftables.WithNetNSFd(int(n.space)))
	if err == nil {
		changed, err = f.Ensure(c)
	}
	if err != nil {
		n.t.Fatal(err)
	}
	return changed
}

// listenIn returns a function that listens on all addresses of a namespace.
func listenIn(t *testing.T, space netns.NsHandle, port int) func() (net.Listener, error) {
	return func() (l net.Listener, err error) {
		err = in(space, func() error {
			l, err = new(net.ListenConfig).Listen(t.Context(), "tcp", fmt.Sprint(":", port))
			return err
		})
		return l, err
	}
}

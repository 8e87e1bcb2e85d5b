//go:build machine

// Package networkd runs Amazon Linux's network scripts, amazon-ec2-net-utils, with systemd-networkd and DHCP beside each kind of pod
// network. It needs root: go test -tags machine ./machine/networkd.
//
// A container has no udev, so the test starts the scripts' units itself. Its interfaces have the driver tun instead of ena.
package networkd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"net/netip"
	"os"
	"os/exec"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/vishvananda/netlink"

	"rekindle/roles"
	"rekindle/test/fake/cloud"
	"rekindle/test/fake/vpc"
	"rekindle/test/machine/nspawn"
	"rekindle/test/storm/witness/wait"
)

const (
	baseDir = "/var/tmp/rekindle-machine"
	// treeVariable passes the machines' tree to the isolated process, which has no network to build it with.
	treeVariable = "REKINDLE_NETWORKD_TREE"
	patience     = time.Minute
)

// provision adapts the base to the test.
const provision = `set -e
sed -i 's/^Driver=.*/Driver=tun/' /usr/lib/systemd/network/80-ec2.network
systemctl --quiet enable systemd-networkd.service
systemctl --quiet mask containerd.service
touch /etc/cloud/cloud-init.disabled`

// networkSettings are the role's files that `rekindle bake` puts into an image.
var networkSettings = []string{"/etc/systemd/networkd.conf.d/80-rekindle.conf", "/etc/systemd/network/99-default.link.d/80-rekindle.conf"}

// ownInterfaces shows the machine's interfaces in /sys, where systemd-nspawn leaves those of the namespace that started it.
const ownInterfaces = `set -e
mkdir /run/sysfs
mount -t sysfs -o ro sysfs /run/sysfs
for dir in class/net devices/virtual/net; do mount --bind /run/sysfs/$dir /sys/$dir; done`

var (
	network   = netip.MustParsePrefix("10.61.0.0/16")
	firstAt   = netip.MustParseAddr("10.61.0.11")
	secondAt  = netip.MustParseAddr("10.61.0.21")
	peerAt    = netip.MustParseAddr("10.61.0.12")
	firstMAC  = "02:00:00:00:00:11"
	secondMAC = "02:00:00:00:00:21"
)

func TestMain(m *testing.M) {
	if os.Getenv(treeVariable) == "" {
		if err := prepare(context.Background()); err != nil {
			fmt.Fprintln(os.Stderr, err)
			os.Exit(1)
		}
	}
	vpc.Isolate()
	os.Exit(m.Run())
}

func prepare(ctx context.Context) error {
	base, err := nspawn.Base(ctx, baseDir)
	if err != nil {
		return err
	}
	layer, err := nspawn.Layer(ctx, base, "amazon-ec2-net-utils")
	return errors.Join(err, os.Setenv(treeVariable, layer+":"+base))
}

// instance is a machine that gets its addresses by DHCP, and a peer in the same VPC.
type instance struct {
	*vpc.Host
	t        *testing.T
	vpc      *vpc.VPC
	peer     *vpc.Host
	machine  *nspawn.Machine
	metadata sync.Map // by path below meta-data/
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// launch boots an instance, and returns when the scripts have configured its first interface.
func launch(t *testing.T) *instance {
	t.Helper()
	v, err := vpc.New(network)
	check(t, err)
	t.Cleanup(func() { _ = v.Close() })
	i := &instance{t: t, vpc: v}
	i.Host, i.peer = i.attach(firstAt), i.attach(peerAt)
	i.bare(i.Host, "eth0", firstMAC)
	i.serveDHCP()
	i.serveMetadata()
	i.metadata.Store("mac", firstMAC)
	i.describe(firstMAC, 0, firstAt)

	i.boot()
	i.run("systemctl", "start", "policy-routes@eth0.service")
	i.settle("eth0")
	return i
}

func (i *instance) attach(at netip.Addr) *vpc.Host {
	host, err := i.vpc.Attach(at)
	check(i.t, err)
	i.t.Cleanup(func() { _ = host.Close() })
	return host
}

// bare leaves a host's interface as EC2 provides it: down, and without an address.
func (i *instance) bare(host *vpc.Host, name, mac string) {
	i.ip(host, "address flush dev eth0", "link set eth0 down", "link set eth0 address "+mac+" name "+name)
}

// ip runs commands of ip(8) in a host's namespace.
func (i *instance) ip(host *vpc.Host, commands ...string) {
	i.t.Helper()
	cmd := exec.CommandContext(i.t.Context(), "nsenter", "--net="+host.Namespace(), "ip", "-batch", "-")
	cmd.Stdin = strings.NewReader(strings.Join(commands, "\n"))
	if out, err := cmd.CombinedOutput(); err != nil {
		i.t.Fatalf("%q: %v\n%s", commands, err, out)
	}
}

func (i *instance) serveDHCP() {
	dnsmasq := exec.CommandContext(i.t.Context(), "dnsmasq", "--no-daemon", "--conf-file=/dev/null", "--port=0", "--leasefile-ro",
		"--dhcp-authoritative", "--no-ping", "--dhcp-range=10.61.0.0,static,255.255.0.0",
		"--dhcp-host="+firstMAC+","+firstAt.String(), "--dhcp-host="+secondMAC+","+secondAt.String())
	check(i.t, dnsmasq.Start())
	i.t.Cleanup(func() { _ = dnsmasq.Wait() }) // the context has killed it
}

func (i *instance) serveMetadata() {
	l, err := i.ListenIMDS(i.t.Context())
	check(i.t, err)
	server := cloud.ServeOn(i.t.Context(), l, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		value, found := i.metadata.Load(strings.TrimPrefix(r.URL.Path, "/latest/meta-data/"))
		switch {
		case r.Method == http.MethodPut:
			_, _ = io.WriteString(w, "token")
		case found:
			_, _ = fmt.Fprint(w, value)
		default:
			http.NotFound(w, r)
		}
	}))
	i.t.Cleanup(func() { _ = server.Close() })
}

func (i *instance) describe(mac string, device int, at netip.Addr) {
	i.tell(mac, "device-number", device)
	i.tell(mac, "interface-id", fmt.Sprint("eni-", device))
	i.tell(mac, "local-ipv4s", at)
}

// tell sets a key of an interface's metadata.
func (i *instance) tell(mac, key string, value any) {
	i.metadata.Store("network/interfaces/macs/"+mac+"/"+key, value)
}

func (i *instance) boot() {
	files := map[string]string{}
	for _, name := range networkSettings {
		text, err := fs.ReadFile(roles.Builtin(), "common/rootfs"+name)
		check(i.t, err)
		files[name] = string(text)
	}
	dir, err := os.MkdirTemp("/var/tmp", "machine-disk-")
	check(i.t, err)
	i.t.Cleanup(func() { _ = os.RemoveAll(dir) })
	i.machine, err = nspawn.New(nspawn.Options{
		Name: strings.ToLower(i.t.Name()), Base: os.Getenv(treeVariable), Dir: dir, Namespace: i.Namespace(), NetAdmin: true,
		Files: files,
	})
	check(i.t, err)
	i.t.Cleanup(func() {
		if i.t.Failed() {
			said, _ := i.machine.Run(context.Background(), "sh", "-c", "networkctl; ip address; ip rule; ip -4 route show table all; journalctl -n 50")
			i.t.Log(said)
		}
		check(i.t, i.machine.Close())
	})

	if out, err := exec.CommandContext(i.t.Context(), "chroot", i.machine.Root, "sh", "-c", provision).CombinedOutput(); err != nil {
		i.t.Fatalf("provision: %v\n%s", err, out)
	}
	check(i.t, i.machine.Boot(i.t.Context()))
	i.run("sh", "-c", ownInterfaces)
	i.run("systemctl", "start", "systemd-networkd.service")
}

func (i *instance) run(command ...string) string {
	i.t.Helper()
	out, err := i.machine.Run(i.t.Context(), append([]string{"timeout", fmt.Sprint(patience.Seconds())}, command...)...)
	check(i.t, err)
	return out
}

// settle waits until networkd has configured an interface from the scripts' file.
func (i *instance) settle(name string) {
	i.t.Helper()
	i.eventually(name+" is configured", func() error {
		state := i.run("networkctl", "status", "--lines=0", name)
		if !strings.Contains(state, "70-"+name+".network") || !strings.Contains(state, "routable (configured)") {
			return errors.New(state)
		}
		return nil
	})
}

func (i *instance) eventually(what string, try func() error) {
	i.t.Helper()
	wait.Within(i.t, patience, what, try)
}

// attachSecond moves another port of the VPC into the instance, as eth1.
func (i *instance) attachSecond() {
	port := i.attach(secondAt)
	i.bare(port, "eth1", secondMAC)
	i.describe(secondMAC, 1, secondAt)
	check(i.t, port.Within(func() error {
		link, err := netlink.LinkByName("eth1")
		if err != nil {
			return err
		}
		return netlink.LinkSetNsPid(link, i.machine.Leader())
	}))
	i.run("systemctl", "start", "policy-routes@eth1.service")
	i.settle("eth1")
}

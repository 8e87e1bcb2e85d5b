package simulated

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"rekindle/internal/released"
	"rekindle/test/fake/cloud"
	"rekindle/test/lab/binaries"
	"rekindle/test/lab/demo"
	"rekindle/test/lab/labtest"
	"rekindle/test/lab/node"
	"rekindle/test/lab/region"
	"rekindle/test/lab/sharedapi"
	"rekindle/test/storm"
	"rekindle/test/storm/witness"
)

var (
	flags = storm.AddFlags()
	agent = flag.String("binary", "", "another agent than this commit's")
)

const (
	bucket = "rekindle-storm"
	store  = "s3://" + bucket
)

// watchdog is the time that the agent gives the kernel's watchdog on a real machine.
const watchdog = 2 * time.Minute

// lab is the simulated world.
type lab struct {
	*labtest.Cluster
	assets, released string
	disks            storm.Disks
}

func TestStorm(t *testing.T) {
	if flags.Out == "" {
		t.Skip("by hand: make storm SIMULATED=1")
	}
	l := open(t, false)
	w := &storm.World{
		Cloud: l.Cloud, S3: l.S3, API: l.API(), Bucket: bucket, Assets: l.assets, Disks: &l.disks,

		Nodes: l.nodes, Witnesses: l.witnesses, Command: l.Command, CommandOn: l.commandOn, AddNext: l.addNext,
		Publish: func(ctx context.Context, flags ...string) error {
			var said strings.Builder
			if err := l.Publish(ctx, l.assets, store, &said, append(flags, "--force")...); err != nil {
				return fmt.Errorf("%w\n%s", err, &said)
			}
			return nil
		},
		UseReleased: func(use bool) { l.UseAgent(map[bool]string{true: l.released}[use]) },

		Reboot: l.Reset, Freeze: l.freeze, KillAgent: l.killAgent, HoldAgent: l.holdAgent, Hang: l.Hang,
		Watchdog: func(context.Context, string) (time.Duration, error) { return watchdog, nil },
	}
	if *agent == "" {
		w.ShiftClock = l.shiftClock
	}
	flags.Run(t, w)
}

func open(t *testing.T, route53 bool) *lab {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	ctx, dir := context.WithoutCancel(t.Context()), t.TempDir()
	l, bin := &lab{assets: filepath.Join(dir, "assets")}, filepath.Join(dir, "bin")

	programs, err := binaries.Build(ctx, bin, *agent, binaries.Default)
	must(err)
	if *agent == "" && flags.MayHave("clock-jump") {
		programs, err = programs.WithMovableClocks(ctx, filepath.Join(bin, "clock"))
		must(err)
	}
	if flags.MayHave("released-ami") {
		built, err := binaries.Released(ctx, released.Last)
		l.released = filepath.Join(bin, "released")
		must(errors.Join(err, binaries.Link(built, l.released)))
	}
	if *agent != "" { // nodes share a program only within one file system, and their disks may be in memory
		given := programs.Rekindle
		programs.Rekindle = filepath.Join(bin, "given")
		must(binaries.Link(given, programs.Rekindle))
	}
	must(demo.Assets(ctx, l.assets, dir, programs, []string{"master", "minion"}, ""))

	api := sharedapi.Start("cn-northwest-1a")
	t.Cleanup(api.Close)
	bake := func(root string) error {
		return errors.Join(api.Bake(root), l.disks.Sandbox(root), l.disks.Mount(filepath.Base(filepath.Dir(root)), filepath.Join(root, "var/lib/etcd")))
	}
	t.Cleanup(func() { must(errors.Join(l.disks.Close(), saveLogs(dir))) }) // after the region is closed
	l.Cluster = labtest.Prepared{Programs: programs}.Open(t, store, region.Options{Dir: dir, Route53: route53, Bake: bake})
	l.Cloud.Subscribe(cloud.Subscriber{OnTerminate: func(i *cloud.Instance) { freeDisk(filepath.Join(dir, "nodes", i.ID, "root")) }})

	var monitor sync.WaitGroup
	monitor.Go(func() { api.MonitorNodes(t.Context(), l.living) })
	t.Cleanup(monitor.Wait)
	return l
}

// living returns the IDs of the nodes that run and do not hang.
func (l *lab) living() (ids []string) {
	for _, n := range l.nodes() {
		ids = append(ids, n.ID)
	}
	return ids
}

// freeDisk frees most of a terminated node's disk, which may be in memory.
func freeDisk(root string) {
	for _, dir := range []string{"opt", "usr", "var/lib/rekindle", "var/lib/etcd/main"} {
		_ = os.RemoveAll(filepath.Join(root, dir)) // the test removes the rest
	}
}

// saveLogs copies the logs of all instances that there have been.
func saveLogs(dir string) error {
	if flags.Out == "" {
		return nil
	}
	logs, err := filepath.Glob(filepath.Join(dir, "nodes/*/agent.log"))
	for _, log := range logs {
		from := filepath.Dir(log)
		to := filepath.Join(flags.Out, "logs", filepath.Base(from))
		_ = os.CopyFS(to, os.DirFS(filepath.Join(from, "root/var/log"))) // the node may have started no unit
		err = errors.Join(err, os.MkdirAll(to, 0o755), binaries.Link(log, to+".log"))
	}
	return err
}

// nodes returns the nodes that run and do not hang. Each has its own address in place of 127.0.0.1.
func (l *lab) nodes() (all []witness.Node) {
	for _, n := range l.Nodes() {
		i := l.Cloud.Instance(n.ID)
		if i.Impairment().IgnoresShutdown {
			continue
		}
		dial := func(ctx context.Context, network, address string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, network, strings.Replace(address, "127.0.0.1", i.PrivateIP.String(), 1))
		}
		all = append(all, witness.Node{ID: n.ID, Group: i.Group, Root: n.Root, Dial: dial})
	}
	return all
}

func (l *lab) witnesses(context.Context) (witness.Options, error) {
	seats := &witness.Seats{Nodes: l.nodes, JSON: true}
	status := func(ctx context.Context) (string, error) { return l.Command(ctx, "status", store) }
	return witness.Options{Routes: []*witness.Route{seats.Route("proxy", "127.0.0.1:6443")}, Status: status}, nil
}

// addNext publishes the stand-ins under the next patch version.
func (l *lab) addNext() (string, error) {
	const next = "1.38.0"
	dir := filepath.Join(l.assets, "kubernetes/v")
	return next, os.CopyFS(dir+next, os.DirFS(dir+binaries.Default.Kubernetes))
}

func (l *lab) on(id string, do func(*node.Node) error) error {
	n := l.Node(id)
	if n == nil {
		return errors.New("it is terminated")
	}
	return do(n)
}

func (l *lab) commandOn(ctx context.Context, id string, args ...string) (said string, err error) {
	err = l.on(id, func(n *node.Node) error {
		cmd := exec.CommandContext(ctx, n.Binary, append(args, "--root", n.Root)...)
		cmd.Env = n.Env
		out, err := cmd.CombinedOutput()
		said = string(out)
		if err != nil {
			return fmt.Errorf("%w: %s", err, out)
		}
		return nil
	})
	return said, err
}

func (l *lab) freeze(id string, frozen bool) error {
	if frozen {
		return l.on(id, (*node.Node).Pause)
	}
	return l.on(id, (*node.Node).Resume)
}

func (l *lab) killAgent(_ context.Context, id string) error {
	return l.on(id, func(n *node.Node) error { return errors.Join(n.Kill(), n.Start()) })
}

func (l *lab) holdAgent(_ context.Context, id string, held bool) error {
	return l.on(id, func(n *node.Node) error {
		switch {
		case held:
			return n.Kill()
		case n.PID() == 0: // unless a reboot has started it
			return n.Start()
		}
		return nil
	})
}

func (l *lab) shiftClock(id string, by time.Duration) error {
	return l.on(id, func(n *node.Node) error {
		return os.WriteFile(n.Path("etc/clock-offset"), fmt.Append(nil, int(by.Seconds())), 0o644)
	})
}

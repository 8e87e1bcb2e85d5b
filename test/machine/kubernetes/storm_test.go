//go:build kubernetes

package main

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"rekindle/internal/released"
	"rekindle/test/lab/binaries"
	"rekindle/test/machine/kubernetes/cluster"
	"rekindle/test/machine/nspawn"
	"rekindle/test/machine/region"
	"rekindle/test/storm"
	"rekindle/test/storm/witness"
)

var storming = storm.AddFlags()

// TestStorm runs a storm on real Kubernetes.
func TestStorm(t *testing.T) {
	releasedAgent, err := binaries.Released(t.Context(), released.Last)
	if err != nil {
		t.Fatal(err)
	}

	var useReleased atomic.Bool
	o, disks := options, &storm.Disks{}
	o.Force, o.Unpublished = true, true
	room := 3*runtime.NumCPU() + 1 // six masters on two cores starve the minions' pods
	traits := storming.Traits(true, room)
	o.Machine = func(m *nspawn.Options) error {
		disk := m.Dir + ".etcd"
		m.Binds = []string{disk + ":/var/lib/etcd"}
		if traits.Has("proxy", "on") { // only user-data names the CA
			delete(m.Files, region.Trusted)
		}
		if useReleased.Load() {
			m.Binds = append(m.Binds, releasedAgent+":/usr/bin/rekindle")
		}
		return disks.Mount(m.Name, disk)
	}
	c, err := cluster.Open(context.WithoutCancel(t.Context()), o)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := errors.Join(c.Close(), disks.Close(), c.SaveLogs(filepath.Join(storming.Out, "logs"))); err != nil {
			t.Error(err)
		}
	})

	if traits.Has("volume", "on") {
		c.CreateEtcdVolume()
	}
	if traits.Has("proxy", "on") {
		if err := (&world{Cluster: c, T: t}).startProxy(t); err != nil {
			t.Fatal(err)
		}
	}

	w := stormWorld(c)
	w.Disks, w.UseReleased = disks, useReleased.Store
	w.Room, w.API, w.UserData = room, c.API(), c.UserData
	w.AddNext = func() (string, error) { return o.Next.Kubernetes, o.AddNext() }
	w.AddImage = func(ctx context.Context, name string) error { return o.AddImage(ctx, name, 1<<20) }
	storming.Run(t, w)
}

func stormWorld(c *cluster.Cluster) *storm.World {
	on := func(id string, do func(*region.Machine) error) error {
		for _, m := range c.Machines() {
			if m.ID == id {
				return do(m)
			}
		}
		return errors.New("it is terminated")
	}
	run := func(ctx context.Context, id string, command ...string) (said string, err error) {
		err = on(id, func(m *region.Machine) error {
			said, err = m.Run(ctx, command...)
			return err
		})
		return said, err
	}

	return &storm.World{
		Real: true, Cloud: c.Cloud, S3: c.S3, Net: c.Net, Bucket: strings.TrimPrefix(c.Store(), "s3://"), Assets: c.Assets,
		Nodes: c.Nodes, Publish: c.Publish, Command: c.Command,

		Witnesses: func(ctx context.Context) (witness.Options, error) { return c.Users(), c.DeploySteady(ctx) },
		CommandOn: func(ctx context.Context, id string, args ...string) (string, error) {
			return run(ctx, id, append([]string{"rekindle"}, args...)...)
		},
		Reboot: func(id string) error { c.Reboot(id); return nil },
		Freeze: func(id string, frozen bool) error {
			return on(id, func(m *region.Machine) error { return m.Freeze(frozen) })
		},
		Hang: c.Hang,
		Watchdog: func(ctx context.Context, id string) (after time.Duration, err error) {
			err = on(id, func(m *region.Machine) error {
				after, err = m.Watchdog(ctx)
				return err
			})
			return after, err
		},
		HoldAgent: func(ctx context.Context, id string, held bool) error {
			_, err := run(ctx, id, "sh", "-ec", map[bool]string{true: holdAgent, false: releaseAgent}[held])
			return err
		},
		KillAgent: func(ctx context.Context, id string) error {
			_, err := run(ctx, id, "systemctl", "kill", "--signal=KILL", "rekindle.service")
			return err
		},
		Pull: func(ctx context.Context, id, image string) error {
			_, err := run(ctx, id, cluster.Pull(image)...)
			return err
		},
		Kubectl: c.KubectlInput,
		NodesReady: func(ctx context.Context, count int) error { // with a new kubeconfig, for certificates are short-lived
			return errors.Join(os.RemoveAll(filepath.Join(c.Dir, "kubeconfig")), c.NodesReady(ctx, count))
		},
	}
}

// These scripts make each start of the agent fail, and end that. So does a reboot.
const (
	holdDir   = "/run/systemd/system/rekindle.service.d"
	holdAgent = "mkdir -p " + holdDir + "; printf '[Service]\\nExecStartPre=/bin/false\\n' >" + holdDir + "/hold.conf; " +
		"systemctl daemon-reload; systemctl kill --signal=KILL rekindle.service"
	releaseAgent = "rm -f " + holdDir + "/hold.conf; systemctl daemon-reload"
)

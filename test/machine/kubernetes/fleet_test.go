//go:build kubernetes

package main

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"slices"
	"testing"
	"time"

	"rekindle/agent/status"
	"rekindle/internal/sleep"
	"rekindle/test/fake/cloud"
	"rekindle/test/fake/vpc"
	lab "rekindle/test/lab/region"
	"rekindle/test/machine/region"
)

// newerAgent is the version of the package that the upgrade installs.
const newerAgent = "v9.0.0"

// TestFleet takes the network, AWS' services and the agents away from seven nodes. After each step, all that the nodes and AWS know
// of the cluster must be exact. The storm has such events too, but it judges only the data and the service.
func TestFleet(t *testing.T) {
	o, f := options, &fleet{generation: 1}
	o.Route53 = true
	whole := func(do func(context.Context, *world) error) func(context.Context, *world) error {
		return func(ctx context.Context, w *world) error {
			if err := do(ctx, w); err != nil {
				return err
			}
			return f.awaitWhole(ctx, w)
		}
	}

	life(t, o, []step{
		{"seven nodes are Ready", 2 * bootLimit, whole(f.launch)},
		{"packets are lost and late, and a master is terminated", 5 * time.Minute, whole(badNetwork)},
		{"a minion's link to its master fails in each direction", 2 * time.Minute, whole(oneWayLink)},
		{"two minions reach no master", 2 * time.Minute, whole(minionsApart)},
		{"four are terminated, while EC2 throttles and Route 53 is silent", 7 * time.Minute, whole(silentRoute53)},
		{"the checks can fail", 5 * time.Minute, f.harm},
		{"all masters are terminated", 5 * time.Minute, whole(f.terminateMasters)},
		{"without S3, the network splits and the agents are killed", 10 * time.Minute, whole(withoutStoreAndAgents)},
		{"dpkg upgrades the agents", 5 * time.Minute, whole(upgradeInPlace)},
	})
}

func (f *fleet) launch(ctx context.Context, w *world) error {
	f.zone = w.Cloud.CreateZone("internal.demo", true)
	if err := errors.Join(w.Launch(3, 3), w.Group("loadbalancer", lab.NodeProfile, 1)); err != nil {
		return err
	}
	if err := w.awaitSuccessors(ctx, nil); err != nil {
		return err
	}
	return deploy(ctx, w)
}

func (f *fleet) terminateMasters(ctx context.Context, w *world) error {
	f.generation++
	return w.awaitSuccessors(ctx, w.terminate(w.of("master")))
}

// terminate returns the IDs of the machines that it has terminated.
func (w *world) terminate(machines []*region.Machine) []string {
	for _, m := range machines {
		w.Cloud.Terminate(m.ID)
	}
	return idsOf(machines)
}

// awaitSuccessors waits until the fleet is complete and ready without the instances that are gone.
func (w *world) awaitSuccessors(ctx context.Context, gone []string) error {
	return w.Await(ctx, "ready nodes", func(ctx context.Context) error {
		if err := agentsReady(w.Machines()); err != nil {
			return err
		}
		return w.succeeded(ctx, fleetSize, gone...)
	})
}

// minority returns a master, two minions and the load balancer. The witnesses sit on the third minion.
func (w *world) minority() []*region.Machine {
	return slices.Concat(w.of("master")[:1], w.of("minion")[:2], w.of("loadbalancer"))
}

// silentRoute53 terminates four machines. Their successors must become ready before Route 53 answers again.
func silentRoute53(ctx context.Context, w *world) error {
	throttled := w.Cloud.Faults().Add(cloud.Fault{Service: "ec2", Probability: 0.75, Do: cloud.Throttle})
	defer throttled.Remove()
	silent := w.Cloud.Faults().Add(cloud.Fault{Service: "route53", Do: cloud.BlackHole})
	defer silent.Remove()

	return w.whileWriting(ctx, func(ctx context.Context) error {
		if err := w.awaitSuccessors(ctx, w.terminate(w.minority())); err != nil {
			return err
		}
		if silent.Hits() == 0 || throttled.Hits() == 0 {
			return fmt.Errorf("got %d requests to Route 53 and %d to EC2, want some of each", silent.Hits(), throttled.Hits())
		}
		return w.Await(ctx, "all peers", func(context.Context) error { return seeEachOther(w.Machines()) })
	})
}

// withoutStoreAndAgents cuts S3 off, splits the network, and then kills the agents until after S3 has returned.
func withoutStoreAndAgents(ctx context.Context, w *world) error {
	everybody, bucket := []netip.Addr{{}}, []netip.Addr{region.S3Address}
	defer w.Net.Mend()

	return w.whileWriting(ctx, func(ctx context.Context) error {
		w.Net.Between(everybody, bucket, vpc.Link{Cut: true})
		if err := splitNetwork(ctx, w); err != nil {
			return err
		}
		if err := startWithoutStore(ctx, w); err != nil {
			return err
		}
		return w.withUnitsRunningOn(ctx, w.killAgentsRepeatedly)
	})
}

// killAgentsRepeatedly kills the agents every ten seconds for two minutes, and mends the network halfway.
func (w *world) killAgentsRepeatedly(ctx context.Context) error {
	for kill := range 12 {
		if kill == 6 {
			w.Net.Mend()
		}
		if err := errors.Join(sleep.For(ctx, 10*time.Second), w.killAgents(ctx)); err != nil {
			return err
		}
	}
	return nil
}

// startWithoutStore kills all agents. The next ones must find each other and the API servers within a minute. Masters do not become
// ready, because they wait for the store before they touch etcd.
func startWithoutStore(ctx context.Context, w *world) error {
	if err := w.killAgents(ctx); err != nil {
		return err
	}
	killed := time.Now()

	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	return w.Await(ctx, "agents that know each other", func(ctx context.Context) error {
		return onEach(w.Machines(), func(m *region.Machine) error {
			peers, err := status.ReadPeers(m.Path(peersFile))
			if err == nil && peers.Written.Before(killed) {
				err = errors.New("its next agent knows nobody yet")
			}
			return errors.Join(err, w.knows(m, w.Machines()), reachesAPI(ctx, m))
		})
	})
}

// killAgents also succeeds if an agent is between two starts.
func (w *world) killAgents(ctx context.Context) error {
	const kill = `[ "$(systemctl show --value --property=MainPID rekindle)" = 0 ] || systemctl kill --kill-whom=main --signal=KILL rekindle`
	return onEach(w.Machines(), func(m *region.Machine) error {
		_, err := m.Run(ctx, "sh", "-c", kill)
		return err
	})
}

// upgradeInPlace installs a newer package on one machine after the other.
func upgradeInPlace(ctx context.Context, w *world) error {
	path, err := options.NewerDeb()
	if err != nil {
		return err
	}
	deb, err := os.ReadFile(path)
	if err != nil {
		return err
	}

	install := func(ctx context.Context, m *region.Machine) error {
		if err := m.Place("/root/rekindle.deb", deb, 0o644); err != nil {
			return err
		}
		if _, err := m.Run(ctx, "dpkg", "--install", "/root/rekindle.deb"); err != nil {
			return err
		}
		return w.Await(ctx, "the newer agent", func(context.Context) error {
			s, err := m.Status()
			if err == nil && (s.Agent.Version != newerAgent || s.State != status.StateReady) {
				err = fmt.Errorf("its agent is %s and %s", s.Agent.Version, s.State)
			}
			return err
		})
	}
	installAll := func(ctx context.Context) error {
		for _, m := range w.Machines() {
			if err := install(ctx, m); err != nil {
				return fmt.Errorf("%s: %w", m.ID, err)
			}
		}
		return nil
	}
	return w.whileWriting(ctx, func(ctx context.Context) error { return w.withUnitsRunningOn(ctx, installAll) })
}

// withUnitsRunningOn fails if containerd, a kubelet or etcd restarts while something happens.
func (w *world) withUnitsRunningOn(ctx context.Context, happens func(context.Context) error) error {
	const script = "systemctl show --property=Id,MainPID,ActiveEnterTimestampMonotonic containerd kubelet; pgrep -x etcd || true"
	processes := func() (all string, err error) {
		for _, m := range w.Machines() {
			out, runErr := m.Run(ctx, "sh", "-c", script)
			all, err = all+m.ID+"\n"+out+"\n", errors.Join(err, runErr)
		}
		return all, err
	}

	before, err := processes()
	if err := errors.Join(err, happens(ctx)); err != nil {
		return err
	}
	after, err := processes()
	if err == nil && after != before {
		err = fmt.Errorf("the processes were\n%sand are\n%s", before, after)
	}
	return err
}

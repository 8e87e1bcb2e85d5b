//go:build kubernetes

package main

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"sync"
	"time"

	"rekindle/internal/sleep"
	"rekindle/test/fake/vpc"
	"rekindle/test/lab/verify"
	"rekindle/test/machine/region"
)

const (
	// failoverLimit has the 3 s that docs/explanations/discovery.md promises for an unreachable master, and 2 s for a busy host.
	failoverLimit = 5 * time.Second
	// rejectLimit is how long a client may wait for an error if no master is reachable. A connection ends after 6 s without an ACK.
	rejectLimit = 9 * time.Second
	// hearsay is how long peers may take a live node for dead, before it refutes that.
	hearsay = 5 * time.Second
	// forgetting is how long memberlist keeps a dead node: GossipToTheDeadTime and two probes. Only agent/discovery/gossip/heal.go can
	// merge two sides after that.
	forgetting = time.Minute + 15*time.Second
)

// badNetwork loses 5% of the packets between nodes and delays the others by 100 ms. It then replaces a master with 5 ms, because a
// starting API server reads hundreds of roles from etcd one by one.
func badNetwork(ctx context.Context, w *world) error {
	defer w.Net.Mend()
	spoil := func(delay time.Duration) {
		everybody := []netip.Addr{{}}
		w.Net.Between(everybody, everybody, vpc.Link{Loss: 0.05, Delay: delay, Jitter: delay / 10})
		w.Net.Between(everybody, []netip.Addr{w.Net.Gateway(), region.S3Address}, vpc.Link{})
	}

	kubelets, err := w.kubeletsDuring(ctx, 30*time.Second, hearsay, func([]*kubelet) { spoil(100 * time.Millisecond) })
	if err != nil {
		return err
	}
	for _, k := range kubelets {
		if k.failures*20 > k.answers || k.longest > failoverLimit { // two lost health checks in a row cause a failover
			return fmt.Errorf("%s, want at most one failure in 20, and an answer every %s", k, failoverLimit)
		}
	}

	spoil(5 * time.Millisecond)
	return w.awaitSuccessors(ctx, w.terminate(w.of("master")[:1]))
}

// oneWayLink drops the packets from a minion to the master that serves it, and then those of the other direction. Probes through other
// nodes keep both alive, for longer than the 18 s in which a suspect must refute.
func oneWayLink(ctx context.Context, w *world) error {
	for _, outward := range []bool{true, false} {
		var server netip.Addr
		kubelets, err := w.kubeletsDuring(ctx, 20*time.Second, 0, func(kubelets []*kubelet) {
			server = kubelets[0].server
			from, to := kubelets[0].on.PrivateIP, server
			if !outward {
				from, to = to, from
			}
			w.Net.Shape(from, to, vpc.Link{Cut: true})
		})
		if err != nil {
			return err
		}

		if k := kubelets[0]; k.server == server || k.failures > 1 || k.longest > failoverLimit {
			return fmt.Errorf("%s, want another master than %s within %s", k, server, failoverLimit)
		}
		if err := undisturbed(kubelets[1:]); err != nil {
			return err
		}
	}
	return nil
}

// minionsApart cuts two minions off from the masters for longer than any suspicion, but within Kubernetes' grace period. Probes
// through the third minion keep the masters alive.
func minionsApart(ctx context.Context, w *world) error {
	kubelets, err := w.kubeletsDuring(ctx, 25*time.Second, 2*hearsay, func([]*kubelet) {
		w.Net.Between(addressesOf(w.of("minion")[:2]), addressesOf(w.of("master")), vpc.Link{Cut: true})
	})
	if err != nil {
		return err
	}

	for _, k := range kubelets[:2] {
		if k.failures == 0 || k.slowest > rejectLimit {
			return fmt.Errorf("%s, want errors within %s", k, rejectLimit)
		}
	}
	return undisturbed(kubelets[2:])
}

// splitNetwork keeps two sides apart until each has forgotten the other, and waits until they have merged again.
func splitNetwork(ctx context.Context, w *world) error {
	some := w.minority()
	others := slices.DeleteFunc(w.Machines(), func(m *region.Machine) bool { return slices.Contains(some, m) })
	awaitKnown := func(side []*region.Machine) error {
		return w.Await(ctx, "the peers and names of one side", func(context.Context) error {
			return onEach(side, func(m *region.Machine) error { return w.knows(m, side) })
		})
	}

	w.Net.Between(addressesOf(some), addressesOf(others), vpc.Link{Cut: true})
	if err := errors.Join(awaitKnown(some), awaitKnown(others)); err != nil {
		return err
	}
	if err := throughout(ctx, forgetting, 0, func() error { return errors.Join(seeEachOther(some), seeEachOther(others)) }); err != nil {
		return err
	}

	w.Net.Between(addressesOf(some), addressesOf(others), vpc.Link{})
	return awaitKnown(w.Machines())
}

// throughout calls check for a time, and fails if that keeps failing for longer than grace.
func throughout(ctx context.Context, length, grace time.Duration, check func() error) error {
	for start, well := time.Now(), time.Now(); time.Since(start) < length; {
		if err := check(); err == nil {
			well = time.Now()
		} else if time.Since(well) > grace {
			return fmt.Errorf("for %.1f s: %w", time.Since(well).Seconds(), err)
		}
		if err := sleep.For(ctx, 250*time.Millisecond); err != nil {
			return err
		}
	}
	return nil
}

// kubeletsDuring spoils the network for a time, and returns what a client on each minion has seen. No node may be taken for dead for
// longer than grace, and no pod may move. Once the network is mended, all clients must get answers again.
func (w *world) kubeletsDuring(ctx context.Context, length, grace time.Duration, spoil func([]*kubelet)) ([]*kubelet, error) {
	pods := func() (string, error) { return w.Kubectl(ctx, "get", "pods", "--selector=app=web", "--output=name") }
	before, err := pods()
	if err != nil {
		return nil, err
	}

	var kubelets []*kubelet
	for _, m := range w.of("minion") {
		k, err := newKubelet(ctx, m)
		if err != nil {
			return nil, err
		}
		defer k.Disconnect()
		kubelets = append(kubelets, k)
	}

	var polling sync.WaitGroup
	spoil(kubelets)
	end := time.Now().Add(length)
	for _, k := range kubelets {
		polling.Go(func() { k.poll(ctx, end) })
	}
	err = throughout(ctx, length, grace, func() error { return seeEachOther(w.Machines()) })
	w.Net.Mend()
	polling.Wait()
	w.Logf("measured: %v", kubelets)

	mended, cancel := context.WithTimeout(ctx, rejectLimit)
	defer cancel()
	for _, k := range kubelets {
		err = errors.Join(err, w.Await(mended, "an answer for "+k.on.ID, func(ctx context.Context) error { return reachesAPI(ctx, k.on) }))
	}
	after, podsErr := pods()
	if after != before {
		podsErr = errors.Join(podsErr, fmt.Errorf("the pods were %q, and are %q", before, after))
	}
	return kubelets, errors.Join(err, podsErr, w.NodesReady(ctx, fleetSize))
}

// kubelet asks an API server as a node's kubelet does: with its certificate, at the address in its /etc/hosts, on one connection.
type kubelet struct {
	*verify.Kubelet
	on     *region.Machine
	server netip.Addr // the master that has answered last

	answers, failures int
	longest           time.Duration // without an answer
	slowest           time.Duration // of the failures
}

// newKubelet returns a client that has had its first answer.
func newKubelet(ctx context.Context, m *region.Machine) (*kubelet, error) {
	client, err := verify.NewKubelet(m.Node())
	if err != nil {
		return nil, err
	}
	client.Through(m.Net.Dial, 15*time.Second) // longer than the proxy takes to give up
	k := &kubelet{Kubelet: client, on: m}
	return k, k.ask(ctx)
}

func (k *kubelet) ask(ctx context.Context) error {
	names, err := k.Ask(ctx)
	if err != nil {
		return fmt.Errorf("API server: %w", err)
	}
	for _, name := range names {
		if address, err := netip.ParseAddr(name); err == nil && netip.MustParsePrefix("10.61.0.0/16").Contains(address) {
			k.server = address
		}
	}
	return nil
}

// poll asks ten times a second until a moment.
func (k *kubelet) poll(ctx context.Context, end time.Time) {
	for answered := time.Now(); time.Now().Before(end) && sleep.For(ctx, 100*time.Millisecond) == nil; {
		start := time.Now()
		err := k.ask(ctx)
		k.longest = max(k.longest, time.Since(answered))
		if err != nil {
			k.failures, k.slowest = k.failures+1, max(k.slowest, time.Since(start))
		} else {
			k.answers, answered = k.answers+1, time.Now()
		}
	}
}

func (k *kubelet) String() string {
	return fmt.Sprintf("%s got %d answers on %d connections, the last from %s, %d failures within %.1f s, and no answer for %.1f s",
		k.on.ID, k.answers, k.Connections(), k.server, k.failures, k.slowest.Seconds(), k.longest.Seconds())
}

func undisturbed(kubelets []*kubelet) error {
	for _, k := range kubelets {
		if k.failures > 0 || k.Connections() > 1 || k.longest > failoverLimit {
			return fmt.Errorf("%s, although its links are sound", k)
		}
	}
	return nil
}

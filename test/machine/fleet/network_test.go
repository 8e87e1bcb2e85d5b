//go:build fleet

package fleet

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"rekindle/test/fake/cloud"
	"rekindle/test/fake/vpc"
	"rekindle/test/machine/region"
)

// docs/explanations/discovery.md promises failover from an unreachable master within 3 s. blackHoleLimit adds 2 s for a busy host.
const (
	blackHoleLimit = 5 * time.Second
	// rejectLimit is how long a client may wait for an error when no master is reachable. An established connection times out after 6 s
	// without an ACK, and a new one after 4 s.
	rejectLimit = 9 * time.Second
	// hearsay is how long peers may consider a live node dead before it refutes that.
	hearsay = 5 * time.Second
)

// throughout polls ask for d. It returns an error if ask keeps failing for longer than grace.
func (f *fleet) throughout(ctx context.Context, d, grace time.Duration, ask func() error) error {
	well := time.Now()
	for end := time.After(d); ; {
		err := errors.Join(f.Err(), ask())
		if err == nil {
			well = time.Now()
		} else if time.Since(well) > grace {
			return fmt.Errorf("for %.1f s: %w", time.Since(well).Seconds(), err)
		}
		select {
		case <-time.After(lookEvery):
		case <-end:
			return nil
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// allSeen checks that every node sees every node as alive.
func (f *fleet) allSeen() error {
	all := f.all()
	for _, m := range all {
		if err := sees(m, all); err != nil {
			return named(m, err)
		}
	}
	return nil
}

// web returns the names of the Deployment's ready pods. They change if Kubernetes considers a node dead and evicts its pods.
func (f *fleet) web(ctx context.Context) (names []string, err error) {
	pods, err := f.ReadyPods(ctx, "app=web")
	for _, p := range pods {
		names = append(names, p.Name)
	}
	slices.Sort(names)
	return names, err
}

// stayed checks that the nodes are Ready and the Deployment still has the same pods.
func (f *fleet) stayed(ctx context.Context, before []string) error {
	now, err := f.web(ctx)
	if err == nil && !slices.Equal(now, before) {
		err = fmt.Errorf("pods were moved: %v are ready, %v were", now, before)
	}
	return errors.Join(err, f.NodesReady(ctx, len(f.all())))
}

// bad adds 5% packet loss and the given delay between all nodes. Traffic to AWS is unaffected.
func (f *fleet) bad(delay time.Duration) {
	everybody := netip.Addr{}
	f.Net.Shape(everybody, everybody, vpc.Link{Loss: 0.05, Delay: delay, Jitter: delay / 10})
	for _, near := range []netip.Addr{f.Net.Gateway(), region.S3Address} {
		f.Net.Shape(everybody, near, vpc.Link{})
		f.Net.Shape(near, everybody, vpc.Link{})
	}
}

// badNetwork degrades the network for 30 s. No node may be considered dead, kubelets must get responses, and pods must not move. It then
// replaces a master at a lower latency, ten times that between zones. A starting API server reads hundreds of roles from etcd
// sequentially, which alone would take minutes with 200 ms round trips.
func badNetwork(ctx context.Context, f *fleet) (string, error) {
	before, err := f.web(ctx)
	if err != nil {
		return "", err
	}
	all, err := f.ask(ctx, of(f.all(), "minion"))
	if err != nil {
		return "", err
	}
	defer all.end()
	f.bad(100 * time.Millisecond)
	defer f.Net.Mend()
	if err := f.throughout(ctx, 30*time.Second, hearsay, f.allSeen); err != nil {
		return "", err
	}
	saw := all.saw()
	// Two consecutive health checks of a master can be lost, which makes the proxy fail its clients over.
	if saw.failures*20 > saw.answers || saw.longest > blackHoleLimit {
		return "", fmt.Errorf("kubelets: %s, want one failure in 20 questions at most, and no more than %s without an answer", saw, blackHoleLimit)
	}
	f.bad(5 * time.Millisecond)
	if err := f.stayed(ctx, before); err != nil {
		return "", err
	}
	victim, killed := of(f.all(), "master")[:1], time.Now()
	if err := f.kill(victim); err != nil {
		return "", err
	}
	ctx, cancel := context.WithTimeout(ctx, 2*time.Minute)
	defer cancel()
	err = f.awaited(ctx, func(ctx context.Context) error { return f.succeeded(ctx, victim) })
	return fmt.Sprintf(", kubelets saw %s; the master's successor voted after %.1f s", saw, time.Since(killed).Seconds()), err
}

// oneWay drops packets from a minion to the master serving its kubelet, then repeats the test in the opposite direction. Indirect probes
// through other nodes keep both alive.
func oneWay(ctx context.Context, f *fleet) (string, error) {
	minions := of(f.all(), "minion")
	all, err := f.ask(ctx, minions)
	if err != nil {
		return "", err
	}
	defer all.end()
	defer f.Net.Mend()
	var result string
	for _, there := range []bool{true, false} {
		server := all[0].server()
		from, to := minions[0].PrivateIP, server
		if !there {
			from, to = to, from
		}
		all.count()
		f.Net.Shape(from, to, vpc.Link{Cut: true})
		// A suspect has 3 s to refute once another node confirms the suspicion, and 18 s otherwise.
		err := f.throughout(ctx, 20*time.Second, 0, f.allSeen)
		saw := all[:1].saw()
		switch others := all[1:].saw(); {
		case err != nil:
		case all[0].server() == server:
			err = errors.New("its proxy keeps to the master that it cannot reach")
		case saw.longest > blackHoleLimit || saw.failures > 1:
			err = fmt.Errorf("its kubelet: %s, want no more than %s without one", saw, blackHoleLimit)
		case others.failures > 0 || others.connections > 0 || others.longest > blackHoleLimit:
			err = fmt.Errorf("the other kubelets were not left alone: %s, %d new connections", others, others.connections)
		}
		if err != nil {
			return "", fmt.Errorf("from %s to %s: %w", from, to, err)
		}
		result += fmt.Sprintf(", its kubelet waited %.1f s", saw.longest.Seconds())
		f.Net.Mend()
	}
	return result, nil
}

// partition cuts two minions off from all masters for 25 s: longer than any suspicion timeout, but within Kubernetes' node grace period.
func partition(ctx context.Context, f *fleet) (string, error) {
	before, err := f.web(ctx)
	if err != nil {
		return "", err
	}
	minions := of(f.all(), "minion")
	all, err := f.ask(ctx, minions)
	if err != nil {
		return "", err
	}
	defer all.end()
	f.Net.Between(addresses(minions[:2]), addresses(of(f.all(), "master")), vpc.Link{Cut: true})
	defer f.Net.Mend()
	// Indirect probes through the third minion keep the masters alive.
	if err := f.throughout(ctx, 25*time.Second, 2*hearsay, f.allSeen); err != nil {
		return "", err
	}
	cut := all[:2].saw()
	if cut.failures == 0 || cut.slowest > rejectLimit {
		return "", fmt.Errorf("kubelets that are cut off: %s, an error after %s; want errors within %s", cut, cut.slowest, rejectLimit)
	}
	if other := all[2:].saw(); other.failures > 0 || other.longest > blackHoleLimit {
		return "", fmt.Errorf("the other kubelet was not left alone: %s", other)
	}
	f.Net.Mend()
	mended := time.Now()
	limited, cancel := context.WithTimeout(ctx, rejectLimit)
	defer cancel()
	if err := f.answered(limited, all); err != nil {
		return "", err
	}
	return fmt.Sprintf(", kubelets cut off had errors within %.1f s, and answers %.1f s after it", cut.slowest.Seconds(), time.Since(mended).Seconds()),
		f.stayed(ctx, before)
}

// storm kills a master, two minions and the load balancer at once, while EC2 throttles 75% of requests and Route 53 does not respond.
// Route 53 recovers once the replacements are ready.
func storm(ctx context.Context, f *fleet) (string, error) {
	all := f.all()
	dying := slices.Concat(of(all, "master")[:1], of(all, "minion")[:2], of(all, "loadbalancer")[:1])
	throttled := f.Cloud.Faults().Add(cloud.Fault{Service: "ec2", Probability: 0.75, Do: cloud.Throttle})
	defer throttled.Remove()
	silent := f.Cloud.Faults().Add(cloud.Fault{Service: "route53", Do: cloud.BlackHole})
	defer silent.Remove()
	killed := time.Now()
	if err := f.kill(dying); err != nil {
		return "", err
	}
	ctx, cancel := context.WithTimeout(ctx, 4*time.Minute)
	defer cancel()
	err := f.awaited(ctx, func(ctx context.Context) error {
		for _, m := range dying {
			if err := f.succeeded(ctx, []*machine{m}); err != nil {
				return err
			}
		}
		return f.allSeen()
	})
	if err == nil && (silent.Hits() == 0 || throttled.Hits() == 0) {
		err = errors.New("nobody asked EC2 or Route 53: this proves nothing")
	}
	return fmt.Sprintf(", all seven were ready again after %.1f s", time.Since(killed).Seconds()), err
}

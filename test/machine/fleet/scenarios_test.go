//go:build fleet

package fleet

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"rekindle/agent/status"
	"rekindle/test/fake/vpc"
	lab "rekindle/test/lab/node"
	"rekindle/test/machine/region"
)

// scenario is a disruption the cluster must recover from.
type scenario struct {
	name  string
	bound time.Duration // time allowed for recovery after do returns
	do    func(ctx context.Context, f *fleet) (result string, err error)
}

var scenarios = []scenario{
	{"minion killed", time.Minute, func(_ context.Context, f *fleet) (string, error) { return "", f.kill(of(f.all(), "minion")[:1]) }},
	{"master killed", 2 * time.Minute, func(_ context.Context, f *fleet) (string, error) { return "", f.kill(of(f.all(), "master")[:1]) }},
	{"all masters killed", 3 * time.Minute, allMasters},
	{"5 % of packets lost, others 100 ms late, and a master killed", 2 * time.Minute, badNetwork},
	{"a minion and a master that cannot reach each other, one way and the other", time.Minute, oneWay},
	{"masters apart from two minions", time.Minute, partition},
	{"four of seven killed at once, EC2 throttled, Route 53 silent", 3 * time.Minute, storm},
	{"rolling replacement of all", 2 * time.Minute, roll},
	{"S3 away for five minutes, agents killed every 10 s for two", 2 * time.Minute, storeAway},
	{"upgrade of all agents under load", time.Minute, upgrade},
}

// play runs a scenario and waits until the cluster is healthy.
func (f *fleet) play(s scenario) {
	f.t.Helper()
	f.writer.pause()
	result, err := s.do(f.t.Context(), f)
	if err != nil {
		f.t.Fatalf("%s: %v", s.name, err)
	}
	ended := time.Now()
	ctx, cancel := context.WithTimeout(f.t.Context(), s.bound)
	defer cancel()
	f.await(ctx, s.name, f.look)
	f.tell(s.name, s.bound, time.Since(ended), result)
}

// kill powers off the machines simultaneously and terminates their instances.
func (f *fleet) kill(some []*machine) error {
	var cuts errgroup.Group
	for _, m := range some {
		<-m.Booted()
		cuts.Go(func() error { return m.Kill(context.Background()) })
	}
	err := cuts.Wait()
	for _, m := range some {
		f.Cloud.Terminate(m.ID)
	}
	return err
}

// deltasBehind is how far backups may lag behind etcd: the 2 s delta interval plus upload time.
const deltasBehind = 10 * time.Second

// allMasters kills all masters at once. Writes that are not backed up yet are lost.
func allMasters(ctx context.Context, f *fleet) (string, error) {
	if err := f.kill(of(f.all(), "master")); err != nil {
		return "", err
	}
	killed := time.Now()
	f.lineage.Generation++
	ctx, cancel := context.WithTimeout(ctx, 2*time.Minute)
	defer cancel()
	client, err := f.etcd().AwaitServing(ctx, func() []*lab.Node { return nodes(of(f.all(), "master")) })
	if err != nil {
		return "", err
	}
	served := time.Since(killed)
	f.writer.Follow(client.Endpoints())
	lost, err := f.writer.forgive(ctx, killed, deltasBehind)
	return fmt.Sprintf(", etcd served after %.1f s, %d keys of the last seconds were lost", served.Seconds(), lost), errors.Join(err, client.Close())
}

// roll replaces every machine in batches per role. Each batch waits until the previous one's replacements are ready.
func roll(ctx context.Context, f *fleet) (string, error) {
	start := time.Now()
	err := f.inTurn(ctx, func(ctx context.Context, some []*machine) error {
		if err := f.kill(some); err != nil {
			return err
		}
		return f.awaited(ctx, func(ctx context.Context) error { return f.succeeded(ctx, some) })
	})
	return fmt.Sprintf(", all replaced in %.0f s", time.Since(start).Seconds()), err
}

// atOnce is the batch size per role.
var atOnce = map[string]int{"master": 1, "minion": 2, "loadbalancer": 1}

// inTurn calls do on all machines in batches. Roles proceed concurrently.
func (f *fleet) inTurn(ctx context.Context, do func(ctx context.Context, some []*machine) error) error {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Minute)
	defer cancel()
	work, ctx := errgroup.WithContext(ctx)
	for role, count := range atOnce {
		work.Go(func() error {
			for some := range slices.Chunk(of(f.all(), role), count) {
				if err := do(ctx, some); err != nil {
					return err
				}
			}
			return nil
		})
	}
	return work.Wait()
}

// succeeded checks that the machines in gone have ready replacements. For masters, it also checks that etcd has only live members.
func (f *fleet) succeeded(ctx context.Context, gone []*machine) error {
	now := of(f.all(), gone[0].Group)
	for _, m := range gone {
		if slices.Contains(now, m) {
			return fmt.Errorf("%s is there", m.ID)
		}
	}
	if want := sizes[gone[0].Group]; len(now) != want {
		return fmt.Errorf("%d machines, not %d", len(now), want)
	}
	for _, m := range now {
		if err := f.says(m); err != nil {
			return named(m, err)
		}
	}
	if gone[0].Group != "master" {
		return nil
	}
	return f.member(ctx, now)
}

// storeAway black-holes S3 for five minutes. Everything that does not need S3 must keep working. Agents are killed repeatedly from the
// last two minutes of the outage until after S3 is back.
func storeAway(ctx context.Context, f *fleet) (string, error) {
	begin, back := time.After(3*time.Minute), time.After(5*time.Minute)
	everybody, bucket := []netip.Addr{{}}, []netip.Addr{region.S3Address}
	f.Net.Between(everybody, bucket, vpc.Link{Cut: true})
	f.storeAway = true
	f.play(scenario{"network split and back, without S3", 90 * time.Second, split})
	f.play(scenario{"S3 away for 3 minutes", time.Minute, func(context.Context, *fleet) (string, error) {
		<-begin
		return f.unwell(), nil
	}})
	alone, err := f.startedWithoutStore(ctx)
	if err != nil {
		return "", err
	}
	killed, err := agentsKilled(ctx, f, back, func() {
		f.Net.Between(everybody, bucket, vpc.Link{})
		f.storeAway = false
	})
	return alone + killed, err
}

// startedWithoutStore kills all agents during the S3 outage. The restarted agents must find each other and the API servers. Masters do not
// become ready, because they wait for the store before touching etcd.
func (f *fleet) startedWithoutStore(ctx context.Context) (string, error) {
	all, start := f.all(), time.Now()
	if err := onEach(ctx, all, killAgent); err != nil {
		return "", err
	}
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	err := f.awaited(ctx, func(ctx context.Context) error {
		return onEach(ctx, all, func(ctx context.Context, m *machine) error {
			peers, err := status.ReadPeers(m.Path("/run/rekindle/peers.json"))
			if err == nil && peers.Written.Before(start.Add(time.Second)) {
				err = errors.New("its next agent knows nobody yet")
			}
			if err == nil {
				err = f.knows(m, all)
			}
			if err == nil {
				err = apiServes(ctx, m)
			}
			return err
		})
	})
	return fmt.Sprintf(", agents that start without S3 know each other and the API servers after %.1f s", time.Since(start).Seconds()), err
}

// unwell summarizes the nodes that are not ready, counted by state and reason.
func (f *fleet) unwell() string {
	said := map[string]int{}
	for _, m := range f.all() {
		if s, err := m.Status(); err == nil && s.State != status.StateReady {
			said[string(s.State)+": "+string(s.Reason)]++
		}
	}
	if len(said) == 0 {
		return ", and all said so without S3"
	}
	return fmt.Sprintf(", before that %v", said)
}

// split cuts a master, two minions and the load balancer off from the others, until each side has forgotten the other one.
func split(ctx context.Context, f *fleet) (string, error) {
	all := f.all()
	some := slices.Concat(of(all, "master")[:1], of(all, "minion")[:2], of(all, "loadbalancer")[:1])
	others := slices.DeleteFunc(slices.Clone(all), func(m *machine) bool { return slices.Contains(some, m) })
	for _, m := range some {
		f.apart[m.ID] = true
	}
	f.Net.Between(addresses(some), addresses(others), vpc.Link{Cut: true})
	ctx, cancel := context.WithTimeout(ctx, time.Minute+forgotten)
	defer cancel()
	start := time.Now()
	err := f.awaited(ctx, func(ctx context.Context) error {
		for _, side := range [][]*machine{some, others} {
			for _, m := range side {
				if err := f.knows(m, side); err != nil {
					return named(m, err)
				}
			}
		}
		_, err := f.writer.check(ctx)
		return err
	})
	alone := time.Since(start)
	if err == nil {
		err = f.throughout(ctx, forgotten, 0, func() error {
			for _, side := range [][]*machine{some, others} {
				for _, m := range side {
					if err := sees(m, side); err != nil {
						return named(m, err)
					}
				}
			}
			return nil
		})
	}
	f.Net.Between(addresses(some), addresses(others), vpc.Link{})
	clear(f.apart)
	return fmt.Sprintf(", each side knew itself alone after %.1f s, until neither had the other in memberlist", alone.Seconds()), err
}

// forgotten is how long memberlist keeps a dead node: GossipToTheDeadTime in agent/discovery/gossip/config.go plus two probe rounds. After
// that, only the agents' healing rounds (agent/discovery/gossip/heal.go) can merge the two sides. An hour-long split would cross just one
// more threshold: dead nodes stay listed for only 10 minutes.
const forgotten = time.Minute + 15*time.Second

func addresses(machines []*machine) []netip.Addr {
	var all []netip.Addr
	for _, m := range machines {
		all = append(all, m.PrivateIP)
	}
	return all
}

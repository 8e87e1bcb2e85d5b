package finder

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"net/url"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"rekindle/agent/aws/awstest"
	"rekindle/agent/config"
	"rekindle/agent/discovery"
	"rekindle/agent/discovery/gossip"
	"rekindle/agent/discovery/gossip/gossiptest"
	"rekindle/agent/discovery/grant"
	"rekindle/agent/etcd"
	"rekindle/agent/node"
	"rekindle/agent/node/peer"
	"rekindle/agent/plan"
	"rekindle/agent/store"
	"rekindle/agent/store/storekey"
)

// newFinder returns the finder of master i-1 at 10.0.0.1, with the given store and fake EC2.
func newFinder(t *testing.T, records store.Store, with *awstest.Answer) *finder {
	t.Helper()
	self := peer.Peer{Instance: "i-1", Node: "n", Role: "master", API: peer.Healthy, APIPort: 6443,
		Addresses: []netip.Addr{netip.MustParseAddr("10.0.0.1")}}
	cloud := node.Cloud{Records: records, Clients: awstest.Clients(t, with)}
	settings := SettingsOf(&node.Node{Inputs: &node.Inputs{Config: *config.Default()}, Want: new(plan.Plan)})
	settings.Cluster = "prod"
	f := &finder{Signals: newSignals(), Base: node.New(t.TempDir(), "", nil, slog.New(slog.DiscardHandler), false), cloud: cloud, settings: settings, own: self, self: self}
	f.book = grant.NewBook("prod", f.trusted, f.changed)
	return f
}

func seedOf(n byte) discovery.Seed {
	return discovery.Seed{Instance: fmt.Sprint("i-", n), Addresses: []netip.Addr{netip.AddrFrom4([4]byte{10, 0, 0, n})}}
}

func seedsIn(t *testing.T, records store.Records) string {
	t.Helper()
	seeds, err := discovery.Seeds(t.Context(), records)
	if err != nil {
		t.Fatal(err)
	}
	var names []string
	for _, s := range seeds {
		names = append(names, s.Instance)
	}
	slices.Sort(names)
	return strings.Join(names, " ")
}

// A master boots alone while EC2 rejects or ignores all requests. It retries rarely, removes nothing from the store or Route 53, and finds
// the other masters as soon as one announces itself.
func TestEC2DoesNotAnswer(t *testing.T) {
	for name, made := range map[string]func() *awstest.Answer{
		"throttled": func() *awstest.Answer { return awstest.Refusal(503, "RequestLimitExceeded") },
		"denied":    func() *awstest.Answer { return awstest.Refusal(403, "UnauthorizedOperation") },
		"silent":    func() *awstest.Answer { return &awstest.Answer{Silent: true} },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				cloud, records := made(), store.NewDir(t.TempDir())
				if err := discovery.Announce(t.Context(), records, seedOf(3)); err != nil { // this instance has since been terminated
					t.Fatal(err)
				}
				f := newFinder(t, records, cloud)
				network, keys := &gossiptest.Network{Latency: time.Millisecond}, gossip.NewKeyring(time.Now())
				ctx, cancel := context.WithCancel(t.Context())
				defer func() {
					cancel()
					time.Sleep(time.Minute) // fake time: let memberlist's goroutines exit
				}()
				begin := func(self peer.Peer, seeds func(context.Context) []gossip.Seed) *gossip.Gossip {
					at := netip.AddrPortFrom(self.Addresses[0], uint16(f.settings.Discovery.Gossip.Port))
					g, err := gossip.Start(gossip.Options{Cluster: "prod", Self: self, Bind: at.Addr(), Port: int(at.Port()), Keys: keys,
						Transport: network.Transport(at), Seeds: seeds})
					if err != nil {
						t.Fatal(err)
					}
					go func() { _ = g.Run(ctx) }()
					return g
				}
				alone := begin(f.own, f.gossipSeeds)
				go f.cleanUpSeeds(ctx)
				unseen := []netip.Addr{netip.MustParseAddr("10.0.0.3")}
				for range 60 { // as the Route 53 reconciler does while it sees no majority
					time.Sleep(10 * time.Second)
					if gone, err := f.gone(ctx, unseen); err == nil || len(gone) > 0 {
						t.Fatalf("gone: %v, error %v", gone, err)
					}
				}
				if n := cloud.Requests.Load(); n < 2 || n > 10 {
					t.Errorf("%d requests in ten minutes, want 2 to 10", n)
				}
				t.Logf("%d requests in ten minutes", cloud.Requests.Load())
				time.Sleep(3 * time.Hour)
				if got := seedsIn(t, records); got != "i-3" {
					t.Errorf("the store has %q", got)
				}
				other := f.own
				other.Instance, other.Addresses = "i-2", []netip.Addr{netip.MustParseAddr("10.0.0.2")}
				begin(other, nil)
				if err := discovery.Announce(ctx, records, seedOf(2)); err != nil {
					t.Fatal(err)
				}
				began := time.Now()
				for alone.NumLive() != 2 && time.Since(began) < 5*time.Minute {
					time.Sleep(time.Second)
				}
				if took := time.Since(began); took > 50*time.Second {
					t.Errorf("found after %v", took)
				}
			})
		})
	}
}

// Seeds of terminated instances are removed. The seed of an unknown instance is removed only after EC2 fails to find it twice. All others
// stay.
func TestWithdraw(t *testing.T) {
	for name, c := range map[string]struct {
		cloud       *awstest.Answer
		first, then string // what is left after 45 minutes, and after 3 hours
	}{
		"EC2 knows": {awstest.Instances(map[string]string{"i-1": "running", "i-2": "terminated", "i-3": "stopped", "i-5": "shutting-down"}),
			"i-1 i-3 i-4 i-5", "i-1 i-3 i-5"},
		"another account": {awstest.Instances(map[string]string{"i-2": "terminated"}), "i-1 i-2 i-3 i-4 i-5", "i-1 i-2 i-3 i-4 i-5"},
		"throttled":       {awstest.Refusal(503, "RequestLimitExceeded"), "i-1 i-2 i-3 i-4 i-5", "i-1 i-2 i-3 i-4 i-5"},
		"denied":          {awstest.Refusal(403, "UnauthorizedOperation"), "i-1 i-2 i-3 i-4 i-5", "i-1 i-2 i-3 i-4 i-5"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				records := store.NewDir(t.TempDir())
				for n := byte(1); n <= 5; n++ {
					if err := discovery.Announce(t.Context(), records, seedOf(n)); err != nil {
						t.Fatal(err)
					}
				}
				f := newFinder(t, records, c.cloud)
				ctx, cancel := context.WithCancel(t.Context())
				go f.cleanUpSeeds(ctx)
				time.Sleep(45 * time.Minute)
				if got := seedsIn(t, records); got != c.first {
					t.Errorf("after 45 minutes: %q, want %q", got, c.first)
				}
				time.Sleep(135 * time.Minute)
				if got := seedsIn(t, records); got != c.then {
					t.Errorf("after 3 hours: %q, want %q", got, c.then)
				}
				if n := c.cloud.Requests.Load(); n == 0 || n > 7 {
					t.Errorf("%d requests in 3 hours", n)
				}
				cancel()
				synctest.Wait()
			})
		})
	}
}

// A master does not query EC2 if the store has no other seeds.
func TestWithdrawAsksOnlyAboutOthers(t *testing.T) {
	records := store.NewDir(t.TempDir())
	f := newFinder(t, records, awstest.Instances(nil))
	ask := func(context.Context, []string) (etcd.Instances, error) { return etcd.Instances{}, errors.New("asked") }
	for _, n := range []byte{0, 1} {
		if n > 0 {
			if err := discovery.Announce(t.Context(), records, seedOf(n)); err != nil {
				t.Fatal(err)
			}
		}
		before, _, _ := records.Get(t.Context(), storekey.Seeds)
		if err := f.withdrawGone(t.Context(), ask); err != nil {
			t.Error(err)
		}
		if after, _, _ := records.Get(t.Context(), storekey.Seeds); !bytes.Equal(before, after) {
			t.Errorf("the record became %s", after)
		}
	}
}

// EC2 has a separate filter for IPv6 addresses. An IPv6-only instance must not be reported as gone.
func TestGoneOfBothFamilies(t *testing.T) {
	there := map[string]string{"private-ip-address": "10.0.0.2", "ipv6-address": "fd00::2"}
	f := newFinder(t, store.NewDir(t.TempDir()), &awstest.Answer{Code: 200, Func: func(asked string) string {
		query, err := url.ParseQuery(asked)
		if err != nil {
			t.Error(err)
		}
		element := map[string]string{"private-ip-address": "privateIpAddress", "ipv6-address": "ipv6Address"}[query.Get("Filter.2.Name")]
		var found strings.Builder
		for i := 1; query.Has(fmt.Sprint("Filter.2.Value.", i)); i++ {
			if address := query.Get(fmt.Sprint("Filter.2.Value.", i)); address == there[query.Get("Filter.2.Name")] || address == "fd00::1" {
				fmt.Fprintf(&found, "<item><%s>%s</%[1]s></item>", element, address)
			}
		}
		return "<DescribeInstancesResponse><reservationSet><item><instancesSet>" + found.String() + "</instancesSet></item></reservationSet></DescribeInstancesResponse>"
	}})
	f.own.Addresses = []netip.Addr{netip.MustParseAddr("fd00::1"), netip.MustParseAddr("10.0.0.1")}
	asked := []netip.Addr{netip.MustParseAddr("10.0.0.2"), netip.MustParseAddr("10.0.0.3"), netip.MustParseAddr("fd00::2"), netip.MustParseAddr("fd00::3")}
	gone, err := f.gone(t.Context(), asked)
	if err != nil || !slices.Equal(texts(gone), []string{"10.0.0.3", "fd00::3"}) {
		t.Errorf("gone: %v, error %v", gone, err)
	}
}

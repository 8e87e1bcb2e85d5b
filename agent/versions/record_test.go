package versions

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"rekindle/agent/config"
	"rekindle/agent/store"
)

func asked(version, etcd string, services ...string) config.Config {
	c := *config.Default()
	c.Kubernetes.Version, c.Etcd.Version = version, etcd
	c.Kubernetes.ServiceCIDRs, c.Kubernetes.PodCIDRs = services, []string{"10.96.0.0/12"}
	return c
}

// Masters record their versions, and each node picks a version the cluster supports. A master may move one minor version ahead. Other
// nodes wait until all masters have upgraded.
func TestInOrder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		records := store.NewDir(t.TempDir())
		tell := func(instance, version string) {
			c := asked(version, "3.6.16", "10.0.0.0/16")
			networks := NetworksOf(c.Kubernetes)
			if err := RecordRunning(t.Context(), records, instance, Server{Kubernetes: version, Etcd: "3.6.16"}, &networks); err != nil {
				t.Fatal(err)
			}
		}
		settled := func(want string, n Node) (string, int) {
			t.Helper()
			r, err := Read(t.Context(), records)
			if err != nil {
				t.Fatal(err)
			}
			c := asked(want, "3.6.16", "10.0.0.0/16")
			refused, err := r.Restrict(&c, n)
			if err != nil {
				t.Fatal(err)
			}
			return c.Kubernetes.Version, len(refused)
		}
		expect := func(when, want string, n Node, version string, refusals int) {
			t.Helper()
			if got, refused := settled(want, n); got != version || refused != refusals {
				t.Errorf("%s: %s with %d refusals, want %s with %d", when, got, refused, version, refusals)
			}
		}
		master, minion := Node{API: true, Etcd: true}, Node{Ran: Server{Kubernetes: "1.36.1"}}
		expect("a new cluster", "1.37.2", master, "1.37.2", 0)
		tell("i-a", "1.36.4")
		tell("i-b", "1.36.4")
		expect("a master goes first", "1.37.2", master, "1.37.2", 0)
		expect("a minion stays", "1.37.2", minion, "1.36.1", 1)
		expect("a new minion is as old as the masters", "1.37.2", Node{}, "1.36.4", 1)
		tell("i-a", "1.37.2")
		expect("a minion waits for all masters", "1.37.2", minion, "1.36.1", 1)

		time.Sleep(maxAge - time.Minute) // i-b is gone, and EC2 is not available to confirm it
		tell("i-a", "1.37.2")
		expect("i-b may live", "1.37.2", minion, "1.36.1", 1)
		time.Sleep(2 * time.Minute)
		expect("i-b does not count", "1.37.2", minion, "1.37.2", 0)
		time.Sleep(maxAge)
		expect("all masters are gone: their data is there", "1.35.1", master, "1.37.2", 1)

		if err := Forget(t.Context(), records, func(instance string, _ Server) bool { return instance == "i-b" }); err != nil {
			t.Fatal(err)
		}
		if r, err := Read(t.Context(), records); err != nil || len(r.Servers) != 1 {
			t.Errorf("%+v, %v", r, err)
		}
	})
}

func TestNetworks(t *testing.T) {
	living := Networks{Services: []string{"10.0.0.0/16"}, Pods: []string{"10.96.0.0/12"}, DNS: []string{"10.0.0.10"}, Domain: "cluster.local"}
	for _, c := range []struct {
		name    string
		edit    func(*config.Kubernetes)
		refused string
	}{
		{"nothing", func(*config.Kubernetes) {}, ""},
		{"a second family", func(k *config.Kubernetes) {
			k.ServiceCIDRs, k.PodCIDRs = append(k.ServiceCIDRs, "fd00::/108"), append(k.PodCIDRs, "fd01::/48")
		}, ""},
		{"another first family", func(k *config.Kubernetes) { k.ServiceCIDRs = []string{"fd00::/108", "10.0.0.0/16"} }, "serviceCIDRs"},
		{"services", func(k *config.Kubernetes) {
			k.ServiceCIDRs, k.ClusterDNS = []string{"10.32.0.0/16"}, []string{"10.32.0.10"}
		}, "serviceCIDRs"},
		{"a larger pod network", func(k *config.Kubernetes) { k.PodCIDRs = []string{"10.64.0.0/10"} }, ""},
		{"another pod network", func(k *config.Kubernetes) { k.PodCIDRs = []string{"10.128.0.0/12"} }, "podCIDRs"},
		{"the domain", func(k *config.Kubernetes) { k.ClusterDomain = "prod.local" }, "clusterDomain"},
		{"a cache on each node", func(k *config.Kubernetes) { k.ClusterDNS = []string{"169.254.20.10"} }, ""},
	} {
		k := asked("1.37.2", "3.6.16", "10.0.0.0/16").Kubernetes
		k.ClusterDNS = living.DNS
		c.edit(&k)
		wanted := NetworksOf(k)
		refused := living.restrict(&k)
		switch {
		case c.refused == "" && (len(refused) > 0 || !same(NetworksOf(k), wanted)):
			t.Errorf("%s: %v", c.name, refused)
		case c.refused != "" && (len(refused) != 1 || !strings.Contains(refused[0].Error(), c.refused) || !same(NetworksOf(k), living)):
			t.Errorf("%s: %v; it has %+v", c.name, refused, NetworksOf(k))
		}
	}
}

func same(a, b Networks) bool {
	text := func(n Networks) string {
		return strings.Join(append(append(n.Services, n.Pods...), append(n.DNS, n.Domain)...), " ")
	}
	return text(a) == text(b)
}

func TestRecordRollout(t *testing.T) {
	records := store.NewDir(t.TempDir())
	record := func(stable, newest, why string) Record {
		if err := RecordRollout(t.Context(), records, stable, newest, why); err != nil {
			t.Fatal(err)
		}
		r, err := Read(t.Context(), records)
		if err != nil {
			t.Fatal(err)
		}
		return r
	}

	record("a", "b", "i-1 went back")
	if r := record("a", "b", ""); r.Refused["b"] != "i-1 went back" || len(r.Healthy) != 1 {
		t.Errorf("got %q and %q, want a, and the refusal of b", r.Healthy, r.Refused)
	}
	for _, id := range strings.Split("cdefg", "") {
		record(id, id, "")
	}
	if r := record("g", "h", ""); strings.Join(r.Healthy, "") != "cdefg" || len(r.Refused) != 0 {
		t.Errorf("got %q and %q, want the last five, and no refusal", r.Healthy, r.Refused)
	}
}

package simulated

import (
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"strings"
	"testing"
	"time"

	"k8s.io/client-go/rest"

	"rekindle/agent/status"
	"rekindle/test/fake/cloud"
	"rekindle/test/lab/node"
	"rekindle/test/lab/region"
	"rekindle/test/storm/witness"
	"rekindle/test/storm/witness/wait"
)

var closings = flag.Int("closings", 1, "how often the only master ends")

// The only master's group ends it while clients write. Its successor has every acknowledged write, and says so.
func TestLastMasterLosesNothing(t *testing.T) {
	endOnlyMaster(t, func(*lab, *node.Node) {})
}

// etcd and the API server outlive the agent. Their writes must not depend on the next agent's boot.
func TestStuckBootLosesNothing(t *testing.T) {
	endOnlyMaster(t, func(l *lab, n *node.Node) {
		tag := func(name string) error { return l.Cloud.SetTags(n.ID, map[string]string{"KubernetesCluster": name}) }
		t.Cleanup(func() { _ = tag("demo") }) // otherwise the check of permissions fails
		if err := errors.Join(tag("another"), n.Kill(), n.Start()); err != nil {
			t.Fatal(err)
		}

		wait.Within(t, time.Minute, "the cluster's status to name the wrong tag", func() error {
			said, err := l.Command(t.Context(), "status", store)
			if err == nil {
				return errors.New(said)
			}
			if strings.Contains(err.Error(), "KubernetesCluster") {
				t.Log(err)
				return nil
			}
			return err
		})
	})
}

// endOnlyMaster calls before ahead of each end.
func endOnlyMaster(t *testing.T, before func(*lab, *node.Node)) {
	l := openWithHook(t, "gossip")
	l.resize(t, 1)
	clients, err := witness.Start(t.Context(), witness.Options{Routes: []*witness.Route{{Name: "master", Seat: l.onMaster}}})
	if err != nil {
		t.Fatal(err)
	}
	defer clients.Stop()

	for range *closings {
		before(l, l.Nodes()[0])
		l.resize(t, 0)
		built, since := l.resize(t, 1).Etcd[0].Built, time.Now()
		if built == nil || built.Closed.IsZero() || len(built.Warnings) > 0 {
			t.Errorf("the successor has built %+v, want it to know of the closure", built)
		}
		wait.Within(t, time.Minute, "the clients", func() error { return clients.Content(since) })
	}

	seen := clients.Stop()
	if err := seen.Consistent(); err != nil {
		t.Fatal(err)
	}
	t.Logf("measured: the only master ended %d times, and none of %d acknowledged writes is lost", *closings, len(seen.Beyond(0)))
}

// openWithHook returns a world with an empty group of masters, which has a termination hook.
func openWithHook(t *testing.T, discovery string) *lab {
	l := open(t, discovery == "route53")
	userData := "store: " + store + "\nlifecycle: {terminationHook: down, drain: 1s}\n"
	if discovery == "route53" {
		userData += "discovery: {mode: route53, zoneID: " + l.Cloud.CreateZone("internal.demo", true) + "}\n"
	}

	err := errors.Join(l.Publish(t.Context(), l.assets, store, io.Discard), l.Cloud.CreateGroup(cloud.GroupSpec{
		Name:  "master",
		Hooks: []cloud.Hook{{Name: "down", Transition: cloud.Terminating}},
		Tags:  map[string]string{"rekindle:role": "master", "rekindle:cluster": "demo"},
		Template: cloud.InstanceSpec{Role: region.MasterProfile, Metadata: cloud.MetadataOptions{Tags: true},
			UserData: []byte(userData)},
	}))
	if err != nil {
		t.Fatal(err)
	}
	return l
}

// resize waits for so many ready masters, and returns the last one's status.
func (l *lab) resize(t *testing.T, count int) (s *status.Status) {
	t.Helper()
	wait.Within(t, 5*time.Minute, "the masters", func() error {
		all, err := l.Nodes(), l.Cloud.SetDesired("master", count)
		if err != nil || len(all) != count {
			return errors.Join(err, fmt.Errorf("there are %d", len(all)))
		}
		for _, n := range all {
			s, err = n.Ready(t.Context())
		}
		return err
	})
	return s
}

// onMaster keeps the clients with the master for as long as it exists.
func (l *lab) onMaster() (string, *rest.Config) {
	for _, n := range l.nodes() {
		var credentials witness.Credentials
		if data, err := os.ReadFile(n.Root + "/etc/kubernetes/admin.conf"); err == nil && credentials.Offer(data) == nil {
			config := credentials.To("127.0.0.1:6443", n.Dial)
			config.ContentType = "application/json"
			return n.ID, config
		}
	}
	return "", nil
}

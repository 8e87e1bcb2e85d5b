package region_test

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"rekindle/test/fake/cloud"
	"rekindle/test/lab/keyspace"
	"rekindle/test/lab/node"
	"rekindle/test/lab/region"
	"rekindle/test/storm/witness/wait"
)

// lateHooks returns a group whose hooks open well after the instance metadata has announced them.
func lateHooks(role, profile string, desired int) cloud.GroupSpec {
	return cloud.GroupSpec{
		Name: role, Desired: desired, Tags: map[string]string{"rekindle:role": role, "rekindle:cluster": "demo"},
		Hooks:     []cloud.Hook{{Name: "up", Transition: cloud.Launching}, {Name: "down", Transition: cloud.Terminating}},
		HookDelay: 10 * time.Second,
		Template: cloud.InstanceSpec{Type: "m5.large", Role: profile, Metadata: cloud.MetadataOptions{Tags: true},
			UserData: []byte("store: " + store + "\nlifecycle: {launchHook: up, terminationHook: down, drain: 20s}\n")},
	}
}

// awaitStates waits until a group's instances are in these states, in any order.
func awaitStates(ctx context.Context, t *testing.T, r *region.Region, group string, want ...string) {
	t.Helper()
	wait.Must(ctx, t, fmt.Sprint(group, " ", want), func() error {
		var got []string
		for _, m := range r.Cloud.Group(group).Members {
			got = append(got, m.State)
		}
		if slices.Sort(got); !slices.Equal(got, want) {
			return fmt.Errorf("the group has %q", got)
		}
		return nil
	})
}

// Four of five masters go into the warm pool at once, where they are only stopped. The last one keeps etcd's first generation, and the
// others join it again when they return.
func TestFromFiveMastersToOne(t *testing.T) {
	r, _, _ := start(t)
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Minute)
	defer cancel()
	const serving, pooled = "InService", "Warmed:Stopped"
	etcd := &keyspace.Cluster{Region: r, Store: store, Name: "main"}
	resize := func(members int, states ...string) {
		t.Helper()
		if err := r.Cloud.SetDesired("master", members); err != nil {
			t.Fatal(err)
		}
		awaitStates(ctx, t, r, "master", states...)

		record, err := etcd.Lineage(ctx)
		if err != nil || record.Generation != 1 || len(record.Members) != members {
			t.Fatalf("want %d members of generation 1: %+v, %v", members, record, err)
		}
		var remaining []*node.Node
		for _, m := range record.Members {
			remaining = append(remaining, r.Node(m.Instance))
		}
		client, err := etcd.Dial(remaining...)
		if err != nil {
			t.Fatal(err)
		}
		defer client.Close()
		if _, err := client.Put(ctx, "/members", fmt.Sprint(members)); err != nil {
			t.Fatal(err)
		}
	}

	group := lateHooks("master", region.MasterProfile, 0)
	group.Reuse = true
	if err := r.Cloud.CreateGroup(group); err != nil {
		t.Fatal(err)
	}
	resize(5, serving, serving, serving, serving, serving)
	resize(1, serving, pooled, pooled, pooled, pooled)
	resize(3, serving, serving, serving, pooled, pooled)
}

// A minion without a master never boots. It stays out of the cluster in its warm pool, although it learns of the pool late, and it
// completes its termination hook.
func TestANodeThatNeverBoots(t *testing.T) {
	r, _, _ := start(t)
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	defer cancel()
	r.Cloud.Faults().Add(cloud.Fault{Service: "imds", Path: "/latest/meta-data/autoscaling/*", Do: cloud.LateKey(8 * time.Second)})

	group := lateHooks("minion", region.NodeProfile, 1)
	group.WarmPool = 1
	if err := r.Cloud.CreateGroup(group); err != nil {
		t.Fatal(err)
	}
	awaitStates(ctx, t, r, "minion", "Pending:Wait", "Warmed:Stopped")

	if err := r.Cloud.SetDesired("minion", 0); err != nil {
		t.Fatal(err)
	}
	awaitStates(ctx, t, r, "minion", "Warmed:Stopped")
}

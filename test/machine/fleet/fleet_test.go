//go:build fleet

package fleet

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"rekindle/agent/etcd"
	"rekindle/agent/status"
	lab "rekindle/test/lab/region"
	"rekindle/test/machine/kubernetes/cluster"
	"rekindle/test/storm/witness/wait"
)

// sizes maps each role to its group size.
var sizes = map[string]int{"master": 3, "minion": 3, "loadbalancer": 1}

const (
	bootLimit = 4 * time.Minute
	lookEvery = 250 * time.Millisecond
	askLimit  = 20 * time.Second // timeout for one check
)

// fleet is the cluster.
type fleet struct {
	*cluster.Cluster
	t         *testing.T
	table     *os.File
	writer    *writer
	lineage   *etcd.Lineage // expected UID and generation
	zone      string        // Route 53 zone for the cluster's names
	earlier   []string      // cgroups left over from a killed run
	storeAway bool
	apart     map[string]bool // machines the writer avoids
}

// TestFleet runs all scenarios in order on one cluster. Each must leave the cluster healthy for the next.
func TestFleet(t *testing.T) {
	f := open(t)
	f.boot()
	t.Run("the checks can fail", func(t *testing.T) { f.t = t; f.harm() })
	for _, s := range scenarios {
		if !t.Run(s.name, func(t *testing.T) { f.t = t; f.play(s) }) {
			break
		}
	}
}

// open creates a region and registers its cleanup.
func open(t *testing.T) *fleet {
	earlier, err := controlGroups()
	if err != nil {
		t.Fatal(err)
	}
	c, err := cluster.Open(context.WithoutCancel(t.Context()), options)
	if err != nil {
		t.Fatal(err)
	}
	if err := os.MkdirAll(given.Out, 0o755); err != nil {
		t.Fatal(err)
	}
	table, err := os.Create(filepath.Join(given.Out, "scenarios.txt"))
	if err != nil {
		t.Fatal(err)
	}
	f := &fleet{Cluster: c, t: t, table: table, earlier: earlier, apart: map[string]bool{}, zone: c.Cloud.CreateZone("internal.demo", true)}
	t.Cleanup(func() {
		ctx := context.Background()
		for _, m := range f.all() {
			if t.Failed() {
				if err := m.Save(ctx, given.Out); err != nil {
					t.Log(m.ID, err)
				}
			}
		}
		if f.writer != nil {
			err = f.writer.close()
		}
		if err := errors.Join(err, c.Close(), table.Close()); err != nil {
			t.Error(err)
		}
	})
	return f
}

// boot creates the groups, starts the writer and waits until the cluster is healthy.
func (f *fleet) boot() {
	start := time.Now()
	for role, profile := range map[string]string{"master": lab.MasterProfile, "minion": lab.NodeProfile, "loadbalancer": lab.NodeProfile} {
		if err := f.Group(role, profile, sizes[role]); err != nil {
			f.t.Fatal(err)
		}
	}
	ctx, cancel := context.WithTimeout(f.t.Context(), bootLimit)
	defer cancel()
	f.await(ctx, "the masters are ready", func(ctx context.Context) error {
		masters := of(f.all(), "master")
		for _, m := range masters {
			if err := f.says(m); err != nil {
				return named(m, err)
			}
		}
		if len(masters) < sizes["master"] {
			return errors.New("not all are there")
		}
		return nil
	})
	client, err := f.etcd().Dial(nodes(of(f.all(), "master"))...)
	if err == nil {
		f.lineage, err = f.etcd().Lineage(ctx)
	}
	if err != nil {
		f.t.Fatal(err)
	}
	f.writer = startWriter(context.WithoutCancel(f.t.Context()), client)
	f.await(ctx, "a Deployment", f.deploy)
	f.await(ctx, "the cluster is whole", f.look)
	f.tell("first boot of all machines", bootLimit, time.Since(start), "")
}

// all returns the current machines in launch order.
func (f *fleet) all() []*machine { return f.Machines() }

// endpoints returns the masters' etcd client endpoints.
func (f *fleet) endpoints(masters []*machine) []string { return f.etcd().Endpoints(nodes(masters)...) }

// await is like awaited, but fails the test on error. Call it only from the test's goroutine.
func (f *fleet) await(ctx context.Context, what string, ask func(context.Context) error) {
	f.t.Helper()
	if err := f.awaited(ctx, ask); err != nil {
		f.t.Fatalf("%s: %v", what, err)
	}
}

// awaited polls ask until it succeeds, or returns its last error when ctx ends. Meanwhile it keeps the writer's endpoints current.
func (f *fleet) awaited(ctx context.Context, ask func(context.Context) error) error {
	return wait.For(ctx, "the fleet", func() error {
		f.follow()
		asking, cancel := context.WithTimeout(ctx, askLimit)
		defer cancel()
		return errors.Join(f.Err(), ask(asking))
	})
}

// follow points the writer at the ready masters.
func (f *fleet) follow() {
	if f.writer == nil {
		return
	}
	ready := slices.DeleteFunc(of(f.all(), "master"), func(m *machine) bool {
		s, err := m.Status()
		return err != nil || f.apart[m.ID] || s.State != status.StateReady && s.State != status.StateDegraded
	})
	f.writer.Follow(f.endpoints(ready))
}

// tell prints a scenario's result and appends it to scenarios.txt.
func (f *fleet) tell(scenario string, bound, took time.Duration, result string) {
	count, err := f.writer.check(f.t.Context())
	if err != nil {
		f.t.Fatal(err)
	}
	line := fmt.Sprintf("%s | %s | %s | %d nodes ready, %s keys of generation %d, writer waited %s%s\n", scenario, bound,
		took.Round(100*time.Millisecond), len(f.all()), thousands(count), f.lineage.Generation, f.writer.pause().Round(100*time.Millisecond), result)
	fmt.Print(line)
	if _, err := f.table.WriteString(line); err != nil {
		f.t.Fatal(err)
	}
}

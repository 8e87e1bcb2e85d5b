package member

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"rekindle/agent/apply"
	"rekindle/agent/config"
	"rekindle/agent/etcd"
	"rekindle/agent/etcd/backup"
	"rekindle/agent/etcd/datadir"
	"rekindle/agent/etcd/peers"
	"rekindle/agent/host"
	"rekindle/agent/plan"
	"rekindle/agent/store"
	"rekindle/internal/sleep"
)

var bothClusters = []string{"main", "events"}

// survivors are the last two masters of five. Each has the longer log in one cluster.
type survivors struct {
	mu      sync.Mutex
	records store.Records
	masters map[string]*survivor      // by instance
	members map[string][]peers.Member // etcd's member list of the new generation, by cluster
}

// survivor is a master's disk and its systemd.
type survivor struct {
	*survivors
	host *host.Host
	data map[string]*datadir.Found // by cluster
}

func newSurvivors(t *testing.T) *survivors {
	w := &survivors{records: store.NewDir(t.TempDir()), masters: map[string]*survivor{}, members: map[string][]peers.Member{}}
	for i, id := range []string{"i-a", "i-b"} {
		s := &survivor{survivors: w, host: host.New(t.TempDir()), data: map[string]*datadir.Found{}}
		for j, cluster := range bothClusters {
			s.data[cluster] = &datadir.Found{
				State: datadir.Sound, Position: datadir.Position{Term: 1, Index: uint64(10 - (i+j)%2)},
				Marker: &datadir.Marker{UID: cluster, Generation: 1, Member: id, Token: "t", Instance: id},
			}
		}
		w.masters[id] = s
	}

	for _, cluster := range bothClusters {
		record := &etcd.Lineage{UID: cluster, Generation: 1, State: etcd.Running, Token: "t", Holder: etcd.LastWriter{Instance: "i-a"}}
		for _, id := range []string{"i-a", "i-b", "i-c", "i-d", "i-e"} {
			record.Members = append(record.Members, etcd.Member{Name: id, Instance: id, PeerURL: id})
		}
		if err := etcd.CreateLineage(t.Context(), w.records, slog.New(slog.DiscardHandler), cluster, record); err != nil {
			t.Fatal(err)
		}
	}
	return w
}

func planOf(id string) *plan.Plan {
	want := new(plan.Plan)
	for _, cluster := range bothClusters {
		unit := "etcd-" + cluster + ".service"
		want.Etcd = append(want.Etcd, plan.Etcd{
			Name: cluster, Member: id, DataDir: "/var/lib/etcd/" + cluster, ConfigPath: "/etc/etcd/" + cluster + ".yaml", Unit: unit,
			Domain: cluster + ".test", Address: "192.0.2.1", Scheme: "http", ClientPort: 2379, PeerPort: 2380,
		})
		want.Files = append(want.Files, plan.File{Path: "/etc/systemd/system/" + unit, Mode: 0o644, Content: "[Service]\n"})
		want.Units = append(want.Units, plan.Unit{Name: unit, State: plan.Started, Exclusive: true})
	}
	return want
}

// boot applies a master's plan once, and confirms its members.
func (w *survivors) boot(ctx context.Context, id, stateDir string) error {
	s := w.masters[id]
	gone := map[string]bool{"i-c": true, "i-d": true, "i-e": true}
	preparer := Preparer{&etcd.Reconciler{
		Records: w.records, Disk: s, Reports: etcd.ReportFiles{Dir: stateDir}, Instance: id, Path: s.host.Path,
		Logger:      slog.New(slog.DiscardHandler),
		Halt:        func(context.Context, plan.Etcd) error { return nil },
		WaitHealthy: func(ctx context.Context, _ plan.Etcd) error { return sleep.For(ctx, time.Second) },
		Query: etcd.Queries{
			Backups:   func(context.Context, string) ([]backup.Entry, error) { return nil, nil },
			Instances: func(context.Context, []string) (etcd.Instances, error) { return etcd.Instances{Gone: gone}, nil },
			Dial: func(_ context.Context, m plan.Etcd, _ []peers.Endpoint) (peers.Cluster, error) {
				return &rescued{survivors: w, name: m.Name}, nil
			},
		},
	}}
	engine := &apply.Engine{Host: s.host, Units: s, Etcd: preparer, Timeouts: config.Default().Timeouts}

	want := planOf(id)
	_, err := preparer.Apply(ctx, engine, want)
	for _, m := range want.Etcd {
		if err == nil {
			_, err = preparer.Confirm(ctx, m)
		}
	}
	return err
}

func TestSurvivorsRescueOneClusterEach(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newSurvivors(t)
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
		defer cancel()

		var boots sync.WaitGroup
		for id := range w.masters {
			stateDir := t.TempDir()
			boots.Go(func() {
				if err := w.boot(ctx, id, stateDir); err != nil {
					t.Errorf("%s: %v", id, err)
				}
			})
		}
		boots.Wait()

		for cluster, rescuer := range map[string]string{"main": "i-a", "events": "i-b"} {
			got, _, err := etcd.ReadLineage(t.Context(), w.records, cluster)
			if err != nil {
				t.Fatal(err)
			}
			settled := got.State == etcd.Running && got.Change == nil && len(got.Members) == 2
			if !settled || got.Generation != 2 || got.Members[0].Name != rescuer {
				t.Errorf("%s: got generation %d %s with %s; want 2 running with both, from the data of %s",
					cluster, got.Generation, got.State, etcd.Names(got.Members), rescuer)
			}
		}
	})
}

func TestMainStartsWithoutThePodOfEvents(t *testing.T) {
	main, events := plan.Etcd{Name: "main"}, plan.Etcd{Name: "events"}
	want := &plan.Plan{Etcd: []plan.Etcd{main, events}, Files: []plan.File{{Path: manifestOf(events)}, {Path: manifestOf(main)}}}

	got, err := withOnly(want, main)
	if err != nil {
		t.Fatal(err)
	}
	if len(got.Files) != 1 || got.Files[0].Path != manifestOf(main) || want.Files[0].Path != manifestOf(events) {
		t.Errorf("got %v from %v; want only the pod of main, and the whole plan unchanged", got.Files, want.Files)
	}
}

func (s *survivor) edit(cluster string, change func(*datadir.Found)) datadir.Found {
	s.mu.Lock()
	defer s.mu.Unlock()
	change(s.data[cluster])
	return *s.data[cluster]
}

func (s *survivor) found(cluster string) datadir.Found {
	return s.edit(cluster, func(*datadir.Found) {})
}

func (s *survivor) Inspect(_ context.Context, m plan.Etcd) (datadir.Found, error) {
	return s.found(m.Name), nil
}

func (s *survivor) Busy(_ context.Context, m plan.Etcd) (bool, error) {
	return s.found(m.Name).State == datadir.Busy, nil
}

func (s *survivor) Gone(_ context.Context, m plan.Etcd) (bool, error) {
	return s.found(m.Name).State == datadir.Empty, nil
}

func (s *survivor) Mark(_ context.Context, m plan.Etcd, marker datadir.Marker) error {
	s.edit(m.Name, func(f *datadir.Found) { f.Marker = &marker })
	return nil
}

func (s *survivor) SetAside(_ context.Context, m plan.Etcd, _ string) error {
	s.edit(m.Name, func(f *datadir.Found) { *f = datadir.Found{State: datadir.Empty} })
	return nil
}

func (s *survivor) Build(_ context.Context, m plan.Etcd, b etcd.Build) (etcd.Built, error) {
	s.edit(m.Name, func(f *datadir.Found) {
		*f = datadir.Found{State: datadir.Sound, Marker: &b.Marker}
		s.members[m.Name] = []peers.Member{{ID: 1, Name: b.Marker.Member, PeerURLs: []string{m.PeerURLOf(b.Marker.Member)}}}
	})
	return etcd.Built{}, nil
}

func clusterOf(unit string) string {
	return strings.TrimSuffix(strings.TrimPrefix(unit, "etcd-"), ".service")
}

func (s *survivor) Reload(context.Context) error                       { return nil }
func (s *survivor) Enable(context.Context, string, bool) (bool, error) { return false, nil }

func (s *survivor) State(_ context.Context, unit string) (apply.UnitState, error) {
	if s.found(clusterOf(unit)).State == datadir.Busy {
		return apply.UnitState{Load: "loaded", Active: "active"}, nil
	}
	return apply.UnitState{Load: "loaded", Active: "inactive"}, nil
}

// Do starts a member, and refuses to start one that is not of the new generation.
func (s *survivor) Do(_ context.Context, verb, unit string) error {
	marker := s.found(clusterOf(unit)).Marker
	if verb != "start" || marker == nil || marker.Generation != 2 {
		return errors.New("the member must be left alone")
	}
	s.edit(clusterOf(unit), func(f *datadir.Found) { f.State = datadir.Busy })
	return nil
}

// rescued is the new generation of a cluster. It answers while its first member runs.
type rescued struct {
	peers.Cluster
	*survivors
	name string
}

func (c *rescued) Close() error { return nil }

func (c *rescued) View(context.Context) (peers.View, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	members := c.members[c.name]
	if len(members) == 0 || c.masters[members[0].Name].data[c.name].State != datadir.Busy {
		return peers.View{}, errors.New("no quorum")
	}
	return peers.View{Members: slices.Clone(members)}, nil
}

func (c *rescued) AddLearner(_ context.Context, url string) (uint64, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.members[c.name] = append(c.members[c.name], peers.Member{ID: 2, PeerURLs: []string{url}, Learner: true})
	return 2, nil
}

func (c *rescued) Promote(context.Context, uint64) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.members[c.name][1].Learner = false
	return nil
}

package overview

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"rekindle/agent/aws"
	"rekindle/agent/etcd"
	"rekindle/agent/etcd/backup"
	"rekindle/agent/health/bulletin"
	"rekindle/agent/node/peer"
	"rekindle/agent/status"
	"rekindle/agent/status/reasons"
	"rekindle/agent/store"
	"rekindle/operator/etcd/admin"
)

var now = time.Date(2026, 3, 11, 0, 30, 0, 0, time.UTC)

func posted(instance, role string, state status.State, age time.Duration) Posted {
	s := &status.Status{State: state, Reason: reasons.Ready, Identity: status.Identity{Cluster: "prod", Role: role}}
	if state == status.StateFailed {
		s.Reason, s.Message = reasons.UnitFailed, "kubelet.service: exit status 1"
	} else {
		s.Boot.Ready = now.Add(-time.Hour)
	}
	b := bulletin.Bulletin{Version: bulletin.Version, Status: s}
	if role == "master" {
		b.API = peer.Healthy
	}
	return Posted{Bulletin: b, Instance: instance, At: now.Add(-age)}
}

// healthy returns the records of a cluster with the masters i-a and i-b.
func healthy() Records {
	lineage := &etcd.Lineage{State: etcd.Running, Generation: 1, Members: []etcd.Member{{Instance: "i-a"}, {Instance: "i-b"}}}
	return Records{
		Place: "s3://b/prod", Machines: map[string]Machine{},
		Servers: map[string]Posted{
			"i-a": posted("i-a", "master", status.StateReady, time.Minute), "i-b": posted("i-b", "master", status.StateReady, 2*time.Minute),
		},
		Etcd: []EtcdRecords{{Cluster: "main", StoreState: admin.StoreState{Record: lineage, Newest: &backup.Entry{Taken: now}}}},
	}
}

func (r *Records) setNodeCounts(instance string, c bulletin.NodeCounts) {
	p := r.Servers[instance]
	p.NodeCounts = &c
	r.Servers[instance] = p
}

// replaceEventsMember adds an events cluster whose only member has ended, and lets i-a run members of some clusters.
func (r *Records) replaceEventsMember(clusters ...string) {
	r.Servers["i-old"], r.Machines["i-old"] = posted("i-old", "master", status.StateReady, time.Hour), Machine{State: aws.Terminated}
	lineage := &etcd.Lineage{State: etcd.Running, Generation: 1, Members: []etcd.Member{{Instance: "i-old"}}}
	r.Etcd = append(r.Etcd, EtcdRecords{Cluster: "events", StoreState: admin.StoreState{Record: lineage, Newest: &backup.Entry{Taken: now}}})

	for _, name := range clusters {
		r.Servers["i-a"].Status.Etcd = append(r.Servers["i-a"].Status.Etcd, status.Etcd{Cluster: name})
	}
}

func TestVerdicts(t *testing.T) {
	both := func(r *Records, change func(id string)) {
		for id := range r.Servers {
			change(id)
		}
	}
	for name, c := range map[string]struct {
		change func(*Records)
		want   State
		shows  string
	}{
		"nothing is wrong": {func(*Records) {}, Healthy, "HEALTHY: prod in s3://b/prod"},
		"all masters are terminated": {func(r *Records) {
			both(r, func(id string) { r.Machines[id] = Machine{State: aws.Terminated} })
		}, Down, "master i-a is terminated"},
		"all masters are silent": {func(r *Records) {
			both(r, func(id string) { r.Servers[id] = posted(id, "master", status.StateReady, time.Hour) })
		}, Down, "master i-b is silent"},
		"no API server answers": {func(r *Records) {
			both(r, func(id string) {
				p := r.Servers[id]
				p.API = peer.Unhealthy
				r.Servers[id] = p
			})
		}, Down, "no master serves"},
		"the credentials are another account's": {func(r *Records) {
			both(r, func(id string) { r.Machines[id] = Machine{State: aws.NotFound} })
		}, Healthy, "ready"},
		"the masters have never reported": {func(r *Records) {
			both(r, func(id string) { r.Servers[id] = Posted{Instance: id} })
		}, Degraded, "i-a has not reported"},
		"a master's agent is unsupported": {func(r *Records) { r.Servers["i-b"].Status.Agent.Version = "0.1.0" },
			Degraded, "but i-b runs 0.1.0: upgrade to"},
		"such a master was replaced": {func(r *Records) {
			r.Servers["i-old"], r.Machines["i-old"] = posted("i-old", "master", status.StateReady, 0), Machine{State: aws.Terminated}
			r.Servers["i-old"].Status.Agent.Version = "0.1.0"
		}, Healthy, ""},
		"a record is unreadable": {func(r *Records) {
			r.Servers, r.Errors, r.Partial = nil, []error{store.ErrDenied}, true
		}, Degraded, "a record cannot be read: access denied"},
		"one master has lost the other": {func(r *Records) {
			r.setNodeCounts("i-a", bulletin.NodeCounts{Unreachable: []string{"i-b"}})
		}, Degraded, "master i-b is unreachable"},
		"the other has reported since": {func(r *Records) {
			r.setNodeCounts("i-b", bulletin.NodeCounts{Unreachable: []string{"i-a"}})
		}, Healthy, ""},
		"a master was replaced": {func(r *Records) {
			r.Servers["i-old"], r.Machines["i-old"] = posted("i-old", "master", status.StateReady, 0), Machine{State: aws.Terminated}
		}, Healthy, ""},
		"a master was replaced after the events cluster had been removed": {func(r *Records) { r.replaceEventsMember("main") },
			Healthy, "etcd events, which no server runs"},
		"the events cluster still counts on a master": {func(r *Records) { r.replaceEventsMember("main", "events") },
			Degraded, "master i-old is terminated"},
		"no server says which clusters it runs": {func(r *Records) { r.replaceEventsMember() }, Degraded, "master i-old is terminated"},
		"Nodes are not ready": {func(r *Records) {
			r.setNodeCounts("i-a", bulletin.NodeCounts{})
			r.setNodeCounts("i-b", bulletin.NodeCounts{Kubernetes: true, Groups: []bulletin.Group{{State: bulletin.NotReady, Count: 7, Names: []string{"x"}}}})
		}, Degraded, "7 Nodes are not ready"},
		"the pod networks are just enough": {func(r *Records) {
			r.setNodeCounts("i-b", bulletin.NodeCounts{PodNetworks: bulletin.PodNetworks{Network: "10.42.0.0/23", Capacity: 2, Taken: 2}})
		}, Healthy, "10.42.0.0/23 has room for 2 nodes, 2 taken, so a new node cannot run pods"},
		"the pod networks have run out": {func(r *Records) {
			r.setNodeCounts("i-b", bulletin.NodeCounts{PodNetworks: bulletin.PodNetworks{Network: "10.42.0.0/23", Capacity: 2, Taken: 2, Waiting: 3}})
		}, Degraded, "3 Nodes have no pod network, because kubernetes.podCIDRs is full"},
		"ready Nodes refuse pods": {func(r *Records) {
			r.setNodeCounts("i-b", bulletin.NodeCounts{Kubernetes: true, Groups: []bulletin.Group{{State: bulletin.Ready, Count: 6, Pressure: true}}})
		}, Degraded, "6 Nodes are too short of disk"},
		"only the etcd nodes live": {func(r *Records) {
			both(r, func(id string) { r.Servers[id] = posted(id, "etcd", status.StateReady, 0) })
			r.Servers["i-c"] = posted("i-c", "master", status.StateReady, time.Hour)
		}, Down, "master i-c is silent"},
		"the store is a replica": {func(r *Records) { r.Etcd[0].Record.Store = "s3://a/prod" }, Degraded, "a replica of s3://a/prod"},
		"the stored data is old": {func(r *Records) { r.Etcd[0].Reach = &admin.Reach{Until: now.AddDate(0, 0, -1)} }, Degraded, "stored only up to"},
		"the lineage is damaged": {func(r *Records) {
			r.Etcd[0].Record, r.Etcd[0].Unknown, r.Errors = nil, errMalformed, []error{errMalformed}
		}, Degraded, "main: the lineage cannot be read"},
		"there is no backup": {func(r *Records) { r.Etcd[0].Newest = nil }, Degraded, "no complete backup"},
		"a test restore failed": {func(r *Records) {
			r.Etcd[0].Drill = &status.EtcdDrill{At: now, Failed: "chunk 3"}
		}, Degraded, "failed: chunk 3"},
		"backups fail": {func(r *Records) {
			r.Servers["i-a"].Status.Warnings = []status.Warning{{Reason: reasons.EtcdBackupFailing}}
		}, Degraded, "i-a warns of EtcdBackupFailing"},
		"a CA ends": {func(r *Records) {
			r.Servers["i-a"].Status.Authorities = []status.Authority{{Name: "etcd", NotAfter: now.AddDate(0, 0, 9)}}
		}, Degraded, "CA etcd is valid only until 2026-03-20"},
		"boots fail": {func(r *Records) {
			r.Troubles = []Posted{posted("i-m", "minion", status.StateFailed, 0), posted("i-n", "minion", status.StateFailed, 0)}
		}, Degraded, "and 1 more like it: UnitFailed: kubelet.service"},
		"a master's restarted agent cannot boot": {func(r *Records) {
			r.Troubles = []Posted{posted("i-a", "master", status.StateFailed, 0)}
		}, Degraded, "UnitFailed: kubelet.service"},
		"that master has been silent since": {func(r *Records) {
			r.Servers["i-a"] = posted("i-a", "master", status.StateReady, time.Hour)
			r.Troubles = []Posted{posted("i-a", "master", status.StateFailed, time.Minute)}
		}, Degraded, "UnitFailed: kubelet.service"},
		"that master has booted since": {func(r *Records) {
			r.Troubles = []Posted{posted("i-a", "master", status.StateFailed, 2*time.Minute)}
		}, Healthy, ""},
		"a boot failed on an instance that is gone": {func(r *Records) {
			r.Troubles, r.Machines["i-m"] = []Posted{posted("i-m", "minion", status.StateFailed, 0)}, Machine{State: aws.Terminated}
		}, Healthy, "i-m (minion, did not boot, terminated"},
		"a minion posts control characters": {func(r *Records) {
			r.Troubles = []Posted{posted("i-m", "\x1b[2J\nHEALTHY", status.StateFailed, 0)}
		}, Degraded, "HEALTHY, did not boot"},
	} {
		r := healthy()
		c.change(&r)
		o := r.Summarise(now)
		var screen strings.Builder
		o.Print(&screen)
		if text := screen.String(); o.State != c.want || !strings.Contains(text, c.shows) || strings.Contains(text, "\x1b") {
			t.Errorf("%s: got\n%s\nwant %s, with %q", name, text, c.want, c.shows)
		}
	}
}

// counted counts the objects that are opened.
type counted struct {
	store.Store
	opened chan string
}

func (c counted) Open(ctx context.Context, key string, offset, length int64) (io.ReadCloser, error) {
	c.opened <- key
	return c.Store.Open(ctx, key, offset, length)
}

// A thousand nodes failed before midnight. Half of them recovered after it.
func TestManyTroubles(t *testing.T) {
	dir := t.TempDir()
	data, _ := json.Marshal(posted("", "minion", status.StateFailed, 0).Bulletin)
	post := func(id string, at time.Time, recovered bool, data []byte) {
		file := filepath.Join(dir, bulletin.TroubleKey(id, at, recovered))
		if err := errors.Join(os.MkdirAll(filepath.Dir(file), 0o755), os.WriteFile(file, data, 0o644), os.Chtimes(file, at, at)); err != nil {
			t.Fatal(err)
		}
	}
	for i := range 1000 {
		post(fmt.Sprintf("i-%017d", i), now.Add(-35*time.Minute), false, data)
		if i%2 == 0 {
			post(fmt.Sprintf("i-%017d", i), now, true, data)
		}
	}
	post("garbage", now, false, []byte("{"))

	from := counted{Store: store.NewDir(dir), opened: make(chan string, 2000)}
	r, err := Read(t.Context(), Source{Store: from, Publish: store.NewDir(dir)}, now)
	if err != nil {
		t.Fatal(err)
	}
	const wantOpened = maxTroubles + 2 // one log is looked for in two places
	if len(from.opened) != wantOpened || len(r.Troubles)+r.More != 500 || r.Troubles[0].Instance != "i-00000000000000001" {
		t.Errorf("read %d objects, for %d troubles and %d more; want %d, for 500 in all", len(from.opened), len(r.Troubles), r.More, wantOpened)
	}
	if o := r.Summarise(now); o.State != Down {
		t.Errorf("got %s, want %s: a minion's garbage must not hide that no master runs", o.State, Down)
	}
}

func TestAnEmptyStore(t *testing.T) {
	dir := store.NewDir(t.TempDir())
	if _, err := Read(t.Context(), Source{Store: dir, Publish: dir}, now); !errors.Is(err, ErrEmpty) {
		t.Errorf("got %v, want %v", err, ErrEmpty)
	}
}

// A listing does not show a missing signature or a denied read.
func TestTheLeadingMastersCheckOfTheStoreCounts(t *testing.T) {
	warnings := []status.Warning{{Reason: reasons.StoreIncomplete, Message: "it is not signed"}}
	for state, want := range map[string]int{string(status.StateReady): 1, Terminated: 0} {
		o := Overview{Masters: []Node{{Instance: "i-1", State: state, Warnings: warnings}}}
		o.addContents(Records{})
		if len(o.Problems) != want {
			t.Errorf("a master that is %s: problems %q, want %d", state, o.Problems, want)
		}
	}
}

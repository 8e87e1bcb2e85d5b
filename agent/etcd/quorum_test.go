package etcd

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"rekindle/agent/etcd/datadir"
	"rekindle/agent/etcd/peers"
	"rekindle/agent/plan"
)

// lateMembers is a cluster whose members answer after a while, or never.
type lateMembers struct {
	peers.Cluster
	after time.Duration // 0: never
}

func (s lateMembers) Close() error { return nil }

func (s lateMembers) View(ctx context.Context) (peers.View, error) {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	if s.after > 0 {
		time.Sleep(s.after)
		return peers.View{}, nil
	}
	<-ctx.Done()
	return peers.View{}, ctx.Err()
}

// The quorum check stops waiting once EC2 reports all other members terminated. Otherwise they get the full timeout.
func TestQuorumOfTheTerminated(t *testing.T) {
	gone := func(terminated ...string) Instances {
		states := Instances{Gone: map[string]bool{"i-2": true, "i-3": true}, Terminated: map[string]bool{}}
		for _, id := range terminated {
			states.Terminated[id] = true
		}
		return states
	}
	for name, tt := range map[string]struct {
		after     time.Duration
		states    Instances
		err       error
		reachable bool
		takes     time.Duration
		told      bool // quorum returns the instance states
	}{
		"all are terminated":                                       {states: gone("i-2", "i-3"), takes: time.Second, told: true},
		"one is only not found":                                    {states: gone("i-2"), takes: 5 * time.Second},
		"EC2 does not answer":                                      {err: errors.New("throttled"), takes: 5 * time.Second},
		"a quorum that answers at once":                            {after: time.Millisecond, states: gone(), reachable: true, takes: time.Millisecond},
		"a quorum that EC2 does not find, and that takes its time": {after: 2 * time.Second, states: gone(), reachable: true, takes: 2 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				k := &Reconciler{Instance: "i-1", Query: Queries{
					Instances: func(context.Context, []string) (Instances, error) { return tt.states, tt.err },
					Dial: func(context.Context, plan.Etcd, []peers.Endpoint) (peers.Cluster, error) {
						return lateMembers{after: tt.after}, nil
					},
				}}
				record := &Lineage{}
				for _, id := range []string{"i-1", "i-2", "i-3"} {
					record.Members = append(record.Members, Member{Instance: id, Name: id, Address: "10.0.0.1", ClientURL: "https://" + id})
				}
				began := time.Now()
				quorum, states := k.quorum(t.Context(), plan.Etcd{Name: "main"}, Facts{Record: record})
				if took := time.Since(began); quorum.Reachable != tt.reachable || took > tt.takes || took < tt.takes/10 {
					t.Errorf("%+v after %s", quorum, took)
				}
				if (states != nil) != tt.told {
					t.Errorf("EC2's word: %+v", states)
				}
				if all := name == "all are terminated"; strings.Contains(quorum.Why, "terminated") != all {
					t.Errorf("why: %s", quorum.Why)
				}
			})
		})
	}
}

// changingLeader is a cluster whose leader fails its first requests for the members' progress.
type changingLeader struct {
	peers.Cluster
	failures  int
	collapses bool // the quorum ends with the first failure
	requests  int
}

func (c *changingLeader) Close() error { return nil }

func (c *changingLeader) View(context.Context) (peers.View, error) {
	if c.collapses && c.requests > 0 {
		return peers.View{}, errors.New("no leader")
	}
	return peers.View{}, nil
}

func (c *changingLeader) Progress(context.Context) ([]peers.Progress, error) {
	c.requests++
	if c.requests <= c.failures {
		return nil, errors.New("not the leader")
	}
	return []peers.Progress{{ID: 1, Confirmed: 9}}, nil
}

// Beside a quorum, only the leader's progress shows an older copy of a disk.
func TestProgressIsReadAgain(t *testing.T) {
	for name, tt := range map[string]struct {
		cluster   changingLeader
		reachable bool
		members   int
	}{
		"an election":            {cluster: changingLeader{failures: 2}, reachable: true, members: 1},
		"the quorum ends":        {cluster: changingLeader{failures: 1, collapses: true}},
		"the leader never tells": {cluster: changingLeader{failures: 1000}, reachable: true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				k := &Reconciler{Instance: "i-1", Logger: slog.New(slog.DiscardHandler), Query: Queries{
					Instances: func(context.Context, []string) (Instances, error) { return Instances{}, nil },
					Dial:      func(context.Context, plan.Etcd, []peers.Endpoint) (peers.Cluster, error) { return &tt.cluster, nil },
				}}
				record := &Lineage{Members: []Member{{Instance: "i-2", Name: "i-2", Address: "10.0.0.1", ClientURL: "https://i-2"}}}

				quorum, _ := k.quorum(t.Context(), plan.Etcd{Name: "main"}, Facts{Record: record, Found: datadir.Found{State: datadir.Sound}})
				if quorum.Reachable != tt.reachable || len(quorum.Members) != tt.members {
					t.Errorf("got %+v, want reachable: %t, with the progress of %d", quorum, tt.reachable, tt.members)
				}
			})
		})
	}
}

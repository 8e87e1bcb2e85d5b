package etcd

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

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

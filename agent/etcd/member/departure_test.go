package member

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"rekindle/agent/config"
	"rekindle/agent/etcd"
	"rekindle/agent/etcd/peers"
	"rekindle/agent/node"
	"rekindle/agent/plan"
	"rekindle/agent/store"
	"rekindle/agent/storekey"
)

// etcd refuses no departure of a member on a volume, because that one is not removed.
func TestLeavingWaitsForARestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, _ := telling(t)
		n := &node.Node{Inputs: &node.Inputs{Records: store.NewDir(t.TempDir())}, Want: &plan.Plan{Etcd: []plan.Etcd{{DataDir: "/data/main"}}}}
		n.Facts.Instance.ID, n.Config.Volumes.EBS = "c", []config.EBSVolume{{Path: "/data"}}
		release, _, err := store.NewLock(n.Records, storekey.RestartLock, "a", nil).Acquire(t.Context())
		if err != nil {
			t.Fatal(err)
		}

		left := make(chan error, 1)
		go func() { left <- m.Announce(t.Context(), n) }()
		time.Sleep(time.Minute)
		if len(left) > 0 {
			t.Error("it has left during another member's restart")
		}
		for _, err := range []error{release(t.Context()), <-left} {
			if err != nil {
				t.Error(err)
			}
		}

		for _, want := range []int{1, 0} {
			if got, err := readDepartures(t.Context(), n.Records); err != nil || len(got) != want {
				t.Errorf("got the departures %v, %v; want %d", got, err, want)
			}
			time.Sleep(successorWithin)
		}
	})
}

func TestRestartWaitsForTheSuccessor(t *testing.T) {
	for _, tc := range []struct {
		voters, leaving string
		waits           bool
	}{
		{"a b c", "", false},
		{"a b c", "c", true},
		{"a b", "c", true},
		{"a b d", "c", false},
		{"a b c d e", "c", false},
		{"a b", "", false},
		{"a", "c", false},
	} {
		record, leaving := &etcd.Lineage{}, departures{}
		for instance := range strings.FieldsSeq(tc.voters) {
			record.Members = append(record.Members, etcd.Member{Name: instance, Instance: instance, ClientURL: "url", Address: "address"})
		}
		for instance := range strings.FieldsSeq(tc.leaving) {
			leaving[instance] = time.Now()
		}

		err := checkSpare(record, "a", leaving, func(all []peers.Endpoint) (int, error) { return len(all), nil })
		if (err != nil) != tc.waits {
			t.Errorf("%+v: got %v", tc, err)
		}
	}
}

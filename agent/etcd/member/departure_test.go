package member

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"rekindle/agent/config"
	"rekindle/agent/etcd"
	"rekindle/agent/etcd/peers"
	"rekindle/agent/plan"
	"rekindle/agent/store"
	"rekindle/agent/store/storekey"
)

// etcd refuses no departure of a member on a volume, because that one is not removed.
func TestLeavingWaitsForARestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		records := store.NewDir(t.TempDir())
		m := local(t, records, "c", plan.Etcd{DataDir: "/data/main"})
		m.volumes = []config.EBSVolume{{Path: "/data"}}
		release, _, err := store.NewLock(records, storekey.RestartLock, "a", nil).Acquire(t.Context())
		if err != nil {
			t.Fatal(err)
		}

		left := make(chan error, 1)
		go func() { left <- m.Announce(t.Context()) }()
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
			if got, err := readDepartures(t.Context(), records); err != nil || len(got) != want {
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

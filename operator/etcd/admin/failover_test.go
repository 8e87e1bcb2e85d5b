package admin

import (
	"strings"
	"testing"
	"time"

	"rekindle/agent/etcd"
	"rekindle/agent/etcd/backup"
)

func TestFailoverObjections(t *testing.T) {
	now := time.Now()
	side := func(generation int, revision int64, age time.Duration, movedTo string) Side {
		return Side{&etcd.Lineage{Store: "old", Generation: generation, MovedTo: movedTo}, Reach{Revision: revision, Until: now.Add(-age)}}
	}
	quiet := side(1, 5, time.Hour, "")
	for name, c := range map[string]struct {
		moved        bool
		replica, old Side
		want         string
	}{
		"the old store is dark":         {false, quiet, Side{}, ""},
		"both have the same":            {false, quiet, quiet, ""},
		"an interrupted run has fenced": {false, quiet, side(1, 5, time.Hour, "here"), ""},
		"the old cluster writes":        {false, quiet, side(1, 5, time.Second, ""), "still runs"},
		"a cluster writes here":         {false, side(1002, 9, time.Second, ""), quiet, "still runs"},
		"the replica lags":              {false, quiet, side(1, 6, time.Hour, ""), "up to revision 6"},
		"another replica was first":     {false, quiet, side(1, 5, time.Hour, "there"), "already failed over to there"},
		"a copy of a fenced store":      {false, side(1, 5, time.Hour, "there"), Side{}, "lacks what was written there"},
		"a move while masters write":    {true, quiet, side(1, 6, time.Second, ""), ""},
		"a move to an outdated copy":    {true, quiet, side(2, 6, time.Second, ""), "have changed"},
		"a newer generation, no backup": {true, quiet, side(2, 5, time.Second, ""), "have changed"},
		"a lineage without a store":     {false, Side{Record: new(etcd.Lineage)}, Side{}, "may be the original"},
		"the masters have moved before": {true, side(2, 6, time.Second, ""), quiet, ""},
	} {
		got := Failover{Store: "here", Moved: c.moved}.Objections(c.replica, c.old, now)
		if c.want == "" && len(got) > 0 || c.want != "" && (len(got) != 1 || !strings.Contains(got[0].Why, c.want)) {
			t.Errorf("%s: got %+v, want %q", name, got, c.want)
		}
	}
}

// The replication may put the old store's record over the new one's, also from a generation that began there after the failover.
func TestNoSecondFailoverFromAReplicatedRecord(t *testing.T) {
	for _, generation := range []int{1, 2, 40} {
		state := StoreState{Record: &etcd.Lineage{Store: "old", Generation: generation}, Newest: &backup.Entry{Generation: 1002}}
		if record, err := (Failover{Store: "here"}).Record(state); err == nil {
			t.Errorf("from generation %d: got %+v, want a refusal", generation, record)
		}
	}
}

func TestAMistypedOldStore(t *testing.T) {
	replica := Side{Record: &etcd.Lineage{Store: "old"}}
	if got := (Failover{Store: "here", OldStore: "odl"}).Objections(replica, Side{}, time.Now()); len(got) != 1 {
		t.Errorf("got %+v, want one objection", got)
	}
}

package admin

import (
	"strings"
	"testing"

	"rekindle/agent/etcd"
	"rekindle/agent/etcd/peers"
)

// moving returns the record of a move, with the members "old" and "new".
func moving() *etcd.Lineage {
	record := cluster(1, "old", "new")
	record.Members[0].Instance, record.Members[0].ID = etcd.Foreign, "a1"
	return record
}

func TestAgainstLosingForeign(t *testing.T) {
	answering := func(name string) *LiveStatus {
		return &LiveStatus{Health: map[string]peers.Health{name: {}}}
	}
	for _, c := range []struct {
		lost string
		live *LiveStatus
		want string
	}{
		{"old", nil, "old may still run"},
		{"old", answering("old"), "old still answers"},
		{"old", answering("new"), ""},
		{"new", nil, ""},
		{"new", answering("old"), ""},
	} {
		var got string
		for _, o := range AgainstLosingForeign(moving(), []string{c.lost}, c.live) {
			got += o.Why
		}
		if (got == "") != (c.want == "") || !strings.Contains(got, c.want) {
			t.Errorf("losing %s with %+v: got %q, want %q", c.lost, c.live, got, c.want)
		}
	}
}

func TestAdoptingAgainWithdrawsLost(t *testing.T) {
	marked, _, err := etcd.MarkLost(moving(), nil, true)
	if err != nil {
		t.Fatal(err)
	}

	got, err := StoreState{Record: marked}.AdoptLiving(moving().Members[:1])
	if err != nil || got.Named("old").Lost != "" || got.Named("new").Lost == "" {
		t.Errorf("got %+v and %v, want only the member that has not answered to be lost", got, err)
	}
}

func TestOnlyAnUnclaimedCreationIsReplaced(t *testing.T) {
	for instance, want := range map[string]bool{etcd.ByOperator: true, "i-a": false} {
		record := cluster(1, "a")
		record.State, record.Members[0].Instance = etcd.Creating, instance

		err := StoreState{Record: record}.CheckImport()
		if (err == nil) != want {
			t.Errorf("a creation by %s: got %v, want it replaced: %t", instance, err, want)
		}
	}
}

package member

import (
	"encoding/json"
	"errors"
	"strings"
	"testing"

	"rekindle/agent/etcd"
	"rekindle/agent/etcd/etcdtest"
	"rekindle/agent/etcd/peers"
	"rekindle/agent/plan"
	"rekindle/agent/store"
	"rekindle/agent/store/storekey"
)

func TestSpared(t *testing.T) {
	for voters, want := range map[int]string{ // one word per number of healthy other voters
		1: "yes", 2: "yes yes", 3: "yes no yes", 4: "yes yes no yes", 5: "yes yes no yes yes",
	} {
		var got []string
		for others := range voters {
			got = append(got, map[bool]string{true: "yes", false: "no"}[canRestartVoter(voters, others)])
		}
		if text := strings.Join(got, " "); text != want {
			t.Errorf("%d voters: %s, want %s", voters, text, want)
		}
	}
}

// A member that leaves waits for the restart lock. If the holder waited for that member's successor, both would give up at the same time.
func TestHolderOfTheLockWaitsOnlyForAFailedMember(t *testing.T) {
	cluster, records := etcdtest.Start(t, 3, etcdtest.Options{Plaintext: true}), store.NewDir(t.TempDir())
	own, other := cluster.Leader(t), cluster.Members[0]
	if other == own {
		other = cluster.Members[1]
	}
	record := etcd.Lineage{UID: "u", Generation: 1, State: etcd.Running, Token: "u-g1", Holder: etcd.LastWriter{Instance: own.Name, Nonce: "n"}}
	for _, m := range cluster.Members {
		record.Members = append(record.Members, etcd.Member{Name: m.Name, Instance: m.Name, Address: m.Address, PeerURL: m.PeerURL, ClientURL: m.ClientURL})
	}
	m := local(t, records, own.Name, plan.Etcd{Name: "main", Base: map[string]any{"listen-metrics-urls": "http://" + own.Address + ":2379"}})
	err := store.Change(t.Context(), records, storekey.Lineage("main"), func([]byte) ([]byte, error) { return json.Marshal(record) })
	if err = errors.Join(err, recordDeparture(t.Context(), records, other.Name)); err != nil {
		t.Fatal(err)
	}

	if before, holding := m.CheckQuorum(t.Context()), m.RecheckQuorum(t.Context()); before == nil || holding != nil {
		t.Errorf("while a member leaves: got %v before the lock and %v with it, want only the first to wait", before, holding)
	}

	other.Stop()
	if err := m.RecheckQuorum(t.Context()); !errors.Is(err, etcd.ErrNoSpare) {
		t.Errorf("without a member: got %v, want %v", err, etcd.ErrNoSpare)
	}

	m.reconciler.Records = awayStore{}
	if err := m.RecheckQuorum(t.Context()); !errors.Is(err, etcd.ErrNoSpare) {
		t.Errorf("without a member and the store: got %v, want %v", err, etcd.ErrNoSpare)
	}

	own.Stop()
	if before, holding := m.CheckQuorum(t.Context()), m.RecheckQuorum(t.Context()); before != nil || !errors.Is(holding, etcd.ErrSeemsDown) {
		t.Errorf("without its own member: got %v before the lock and %v with it, want only the second to doubt", before, holding)
	}
}

func TestSilenceIsNoSpare(t *testing.T) {
	for voters, wants := range map[int][]error{ // one result per number of healthy other voters
		1: {nil},
		2: {etcd.ErrSeemsDown, nil},
		3: {etcd.ErrSeemsDown, etcd.ErrNoSpare, nil},
		4: {etcd.ErrSeemsDown, etcd.ErrSeemsDown, etcd.ErrNoSpare, nil},
		5: {etcd.ErrSeemsDown, etcd.ErrSeemsDown, etcd.ErrNoSpare, nil, nil},
	} {
		record := &etcd.Lineage{Members: make([]etcd.Member, voters)}
		for healthy, want := range wants {
			if err := checkSpare(record, "a", nil, func([]peers.Endpoint) (int, error) { return healthy, nil }); !errors.Is(err, want) {
				t.Errorf("%d voters, of which %d others answer: got %v, want %v", voters, healthy, err, want)
			}
		}
	}
}

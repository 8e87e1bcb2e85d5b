package member

import (
	"context"
	"encoding/json"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"rekindle/agent/etcd"
	"rekindle/agent/etcd/backup"
	"rekindle/agent/etcd/etcdtest"
	"rekindle/agent/plan"
	"rekindle/agent/store"
	"rekindle/agent/store/storekey"
)

// The only member has a write that the store lacks, and nobody else stores it.
func TestSaveStoresTheLastWrites(t *testing.T) {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	own, records := etcdtest.Start(t, 1, etcdtest.Options{Plaintext: true}).Members[0], store.NewDir(t.TempDir())
	must(store.Change(t.Context(), records, storekey.Lineage("main"), func([]byte) ([]byte, error) {
		return json.Marshal(etcd.Lineage{UID: "u", Generation: 1, State: etcd.Running, Token: "u-g1", Holder: etcd.LastWriter{Instance: "i-1", Nonce: "n"},
			Members: []etcd.Member{{Name: own.Name, Instance: "i-1", Address: own.Address, PeerURL: own.PeerURL, ClientURL: own.ClientURL}}})
	}))

	member := plan.Etcd{Name: "main", Member: own.Name, Scheme: "http", Address: own.Address, ClientPort: 2379}
	m := local(t, records, "i-1", member)
	m.settings.Backup.SpoolDir = "/spool"
	must(m.BackUp(t.Context(), member, ""))
	_, err := own.Client(t).Put(t.Context(), "key", "the last write")
	must(err)

	at, err := m.save(t.Context(), member)
	if want := (position{revision: 2, isLast: true, isAlone: true}); err != nil || at != want {
		t.Fatalf("got %+v and %v, want %+v", at, err, want)
	}
	all, err := backup.List(t.Context(), records, "main")
	if err != nil || len(all) != 1 || all[0].Reaches() != 2 {
		t.Errorf("got %+v and %v, want one backup whose deltas reach revision 2", all, err)
	}

	closed := func() bool {
		data, _, _ := records.Get(t.Context(), "locks/closed-main.json")
		return strings.Contains(string(data), `"revision":2`)
	}
	m.recordClosure(t.Context(), member, at.revision)
	before := closed()
	must(m.reconciler.WithdrawClosure(t.Context(), "main"))
	if !before || closed() {
		t.Errorf("closed: got %t, and %t once the master serves again; want true and false", before, closed())
	}

	_, err = own.Client(t).MemberAddAsLearner(t.Context(), []string{own.PeerURL + "0"})
	must(err)
	if at, err := m.save(t.Context(), member); err != nil || !at.isLast || at.isAlone {
		t.Errorf("beside a learner: got %+v and %v, want the last voter, and not alone", at, err)
	}
}

// awayStore is a store that does not answer.
type awayStore struct{ store.Store }

func (awayStore) Outline(context.Context, string, byte) ([]store.Blob, []string, error) {
	return nil, nil, errors.New("the store is away")
}

func (awayStore) Get(context.Context, string) ([]byte, store.Version, error) {
	return nil, "", errors.New("the store is away")
}

func TestSilentMemberIsAwaitedWhileTheStoreIsAway(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := local(t, awayStore{}, "i-1", plan.Etcd{Name: "main"})
		start := time.Now()
		err := m.Save(t.Context())
		if waited := time.Since(start).Truncate(time.Minute); err == nil || waited != returnsWithin {
			t.Errorf("got %v after %s, want an error after %s", err, waited, returnsWithin)
		}
	})
}

func TestMemberThatHasAnsweredWaitsLongerForAStoreThatIsAway(t *testing.T) {
	if testing.Short() {
		t.Skip("waits for 17 s")
	}
	t.Parallel()
	cluster := etcdtest.Start(t, 2, etcdtest.Options{Plaintext: true})
	own := cluster.Members[0]
	member := plan.Etcd{Name: "main", Member: own.Name, Scheme: "http", Address: own.Address, ClientPort: 2379}
	m := local(t, awayStore{}, "i-1", member)

	briefly, cancel := context.WithTimeout(t.Context(), savedWithin+2*time.Second)
	defer cancel()
	if _, err := m.save(briefly, member); err == nil || briefly.Err() == nil {
		t.Errorf("got %v at once, want it to wait", err)
	}
}

package rollback

import (
	"context"
	"errors"
	"io"
	"strings"
	"testing"

	"rekindle/agent/etcd"
	"rekindle/agent/etcd/backup"
	"rekindle/agent/plan"
	"rekindle/agent/store"
	"rekindle/operator/etcd/access"
	"rekindle/operator/etcd/admin"
)

// unreadable is a store that fails every read of a record.
type unreadable struct{ store.Store }

func (unreadable) Get(_ context.Context, key string) (data []byte, version store.Version, err error) {
	return data, version, errors.New("the command read " + key)
}

// A rollback needs a local member. Without one, it refuses before it reads anything more from the store: a backup can have gigabytes.
func TestRollbackWithoutAMemberRefusesFirst(t *testing.T) {
	const id = "1/20261101T101112Z-48213"
	state := admin.StoreState{
		Record: &etcd.Lineage{State: etcd.Running, Generation: 1, Members: []etcd.Member{
			{Name: "a", Instance: "i-a", ClientURL: "https://a.main.etcd.internal.prod:2379"},
		}},
		Backups: backup.Catalog{Entries: []backup.Entry{{ID: id, Complete: true}}},
	}

	for name, c := range map[string]struct {
		from access.Access
		want string
	}{
		"with --store": {
			want: "run it without --store or REKINDLE_STORE on a node that has one",
		},
		"on a minion": {
			from: access.Access{Instance: "i-minion"},
			want: "run it without --store or REKINDLE_STORE on a node that has one",
		},
		"on a master that has not joined": {
			from: access.Access{Instance: "i-b", Member: &plan.Etcd{Name: "main"}},
			want: "run it on one of the nodes that `rekindle etcd members` shows",
		},
	} {
		t.Run(name, func(t *testing.T) {
			c.from.Store = unreadable{}
			d := &access.Etcd{
				Access:     &c.from,
				StoreState: state,
				Operator:   &admin.Operator{Store: c.from.Store, Cluster: "main"},
				Out:        io.Discard,
			}

			if err := (&Command{Etcd: d}).ToBackup(t.Context(), id); err == nil || !strings.Contains(err.Error(), c.want) {
				t.Errorf("got %v, want %q", err, c.want)
			}
		})
	}
}

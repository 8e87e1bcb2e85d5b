package member

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"rekindle/agent/etcd"
	"rekindle/agent/etcd/backup"
	"rekindle/agent/status"
)

func TestOnlyABackupOfTheGenerationMakesItRestorable(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		first := backup.Entry{ID: "1/a", Generation: 1, Complete: true}
		begun := backup.Entry{ID: "2/a", Generation: 2}
		second := backup.Entry{ID: "2/a", Generation: 2, Complete: true}
		denied := errors.New("denied")

		var w restorable
		for i, step := range []struct {
			after                time.Duration
			generation           int
			stored               []backup.Entry
			errRecord, errListed error
			want                 string
		}{
			{errRecord: denied, want: status.RestorableUnknown},
			{generation: 1, stored: []backup.Entry{first}, want: status.RestorableYes},
			{generation: 2, stored: []backup.Entry{first, begun}},
			{generation: 2, errListed: denied},
			{after: firstBackupWithin, generation: 2, errListed: denied,
				want: "the backups cannot be listed: denied"},
			{generation: 2, stored: []backup.Entry{first, begun},
				want: "the store has no complete backup of generation 2 yet"},
			{generation: 2, stored: []backup.Entry{first, second}, want: status.RestorableYes},
		} {
			time.Sleep(step.after)
			record := &etcd.Lineage{Generation: step.generation, Token: etcd.ClusterToken("u", step.generation)}
			w.lineage = func(context.Context) (*etcd.Lineage, error) { return record, step.errRecord }
			w.backups = func(context.Context) ([]backup.Entry, error) { return step.stored, step.errListed }

			if got := w.look(t.Context()); got != step.want {
				t.Errorf("step %d: got %q, want %q", i, got, step.want)
			}
		}
	})
}

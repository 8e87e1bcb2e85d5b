package rollback

import (
	"errors"
	"io"
	"testing"
	"testing/synctest"
	"time"

	"rekindle/agent/etcd"
	"rekindle/agent/etcd/backup"
	"rekindle/operator/etcd/access"
)

// A new member reports its version only once it is up. A member on an older release never reports it.
func TestRollbackAwaitsTheWordOfNewMembers(t *testing.T) {
	record := &etcd.Lineage{State: etcd.Running, Generation: 1, Members: []etcd.Member{{Name: "a", Instance: "i-a"}}}
	for _, c := range []struct {
		says time.Duration
		told bool
	}{{5 * time.Second, true}, {time.Hour, false}} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			err := (&Command{Etcd: &access.Etcd{Out: io.Discard}}).retryUntilReported(t.Context(), func() error {
				_, err := etcd.RollBack(record, backup.Entry{Complete: true}, func(string) bool { return time.Since(began) >= c.says })
				return err
			})
			if (err == nil) != c.told || !c.told && !errors.Is(err, etcd.ErrRollbackUnsupported) {
				t.Errorf("says it after %v: %v after %v", c.says, err, time.Since(began))
			}
		})
	}
}

package etcd

import (
	"testing"

	"rekindle/agent/etcd/backup"
	"rekindle/agent/etcd/datadir"
	"rekindle/agent/store"
	"rekindle/agent/store/storekey"
)

func TestRestoreIsComparedWithTheClosure(t *testing.T) {
	r := &Reconciler{Records: store.NewDir(t.TempDir())}
	err := store.Change(t.Context(), r.Records, storekey.Closure("main"), func([]byte) ([]byte, error) {
		return []byte(`{"uid": "a", "generation": 3, "revision": 100, "at": "2026-12-01T10:00:00Z"}`), nil
	})
	if err != nil {
		t.Fatal(err)
	}

	next := datadir.Marker{UID: "a", Generation: 4}
	for name, c := range map[string]struct {
		request      Build
		reached      int64
		proved, lost bool
	}{
		"all writes":         {request: Build{Marker: next}, reached: 100, proved: true},
		"a delta is missing": {request: Build{Marker: next}, reached: 99, lost: true},
		"a rollback":         {request: Build{Marker: next, Rollback: []backup.Entry{{}}}, reached: 50},
		"a later generation": {request: Build{Marker: datadir.Marker{UID: "a", Generation: 5}}, reached: 200},
		"another cluster":    {request: Build{Marker: datadir.Marker{UID: "b", Generation: 4}}, reached: 50},
	} {
		built := Built{Reached: c.reached}
		r.compareWithClosure(t.Context(), "main", c.request, &built)
		if built.Closed.IsZero() == c.proved || (len(built.Warnings) > 0) != c.lost {
			t.Errorf("%s: got %+v, want proved %t and lost %t", name, built, c.proved, c.lost)
		}
	}
}

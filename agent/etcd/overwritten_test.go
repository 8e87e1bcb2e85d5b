package etcd

import "testing"

func TestOverwrittenRecordIsPutBack(t *testing.T) {
	old := in("old", cluster(1, "x"))
	fence, last := old.Fenced("new"), failedOver("a", "b")
	for name, c := range map[string]struct {
		written          []*Lineage
		byRunning, byNew bool
	}{
		"the fence":                     {written: []*Lineage{old, failedOver("a"), last, fence}, byRunning: true, byNew: true},
		"a restore, and then the fence": {written: []*Lineage{last, in("old", cluster(2, "y")), fence}, byRunning: true, byNew: true},
		"a restore in the old region":   {written: []*Lineage{last, in("old", cluster(2, "y"))}, byRunning: true},
		"before the failover":           {written: []*Lineage{old, fence}},
		"the cluster has moved on":      {written: []*Lineage{last, last.Fenced("third"), fence}},
		"it moved on while overwritten": {written: []*Lineage{last, old, old.Fenced("third"), fence}},
		"a copy of a third store":       {written: []*Lineage{last, in("third", cluster(1, "y")).Fenced("new")}},
		"an earlier release wrote last": {written: []*Lineage{last, cluster(1002, "a", "b", "c"), fence}},
	} {
		own := bucketWith(c.written...)
		master, _ := servingOn(t, "new", own, 1002)
		if err := master.CheckStore(t.Context(), "main"); (err == nil) != c.byNew {
			t.Errorf("%s: a new master gets %v, want it to boot: %t", name, err, c.byNew)
		}

		if _, halted, err := master.guard(t.Context(), mainMember); err != nil || halted != "" {
			t.Fatalf("%s: halted %q, %v", name, halted, err)
		}
		got, err := master.Lineage(t.Context(), "main")
		if err != nil {
			t.Fatal(err)
		}
		want := c.written[len(c.written)-1]
		if c.byRunning {
			want = last
		}
		if got.Store != want.Store || Names(got.Members) != Names(want.Members) {
			t.Errorf("%s: got %+v, want %+v", name, got, want)
		}
	}
}

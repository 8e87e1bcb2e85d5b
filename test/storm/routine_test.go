package storm

import (
	"testing"
	"time"

	"rekindle/agent/etcd/backup"
	"rekindle/agent/status"
	"rekindle/test/storm/witness"
)

func saying(renewIn time.Duration, drill status.EtcdDrill) *status.Status {
	return &status.Status{Certificates: []status.Certificate{{RenewAfter: time.Now().Add(renewIn)}}, Etcd: []status.Etcd{{Drill: &drill}}}
}

func TestEachRoutineMustHaveRun(t *testing.T) {
	var r Routine
	drill := status.EtcdDrill{At: time.Unix(1, 0)}
	r.noteStatus("i-1", saying(-time.Second, drill))
	r.noteStatus("i-1", saying(time.Minute, drill))
	r.noteStatus("i-1", saying(time.Hour, drill)) // a new authority, not time
	r.noteBackups([]backup.Entry{{ID: "a"}, {ID: "b"}})
	if r.check(Traits{}, routineWithin, nil) == nil || r.check(Traits{}, routineWithin/2, nil) != nil {
		t.Errorf("with %s, want only a long storm to fail", &r)
	}

	r.noteBackups([]backup.Entry{{ID: "b"}, {ID: "c"}})
	if want := "1 renewals, 1 test restores, 1 backups removed"; r.String() != want || r.check(Traits{}, routineWithin, nil) != nil {
		t.Errorf("got %s and %v, want %s", &r, r.check(Traits{}, routineWithin, nil), want)
	}
}

func TestOnlyAFaultExplainsAFailedTestRestore(t *testing.T) {
	var r Routine
	r.noteStatus("i-1", saying(time.Hour, status.EtcdDrill{Failed: "503"}))
	around := witness.Span{From: time.Now().Add(-time.Minute), To: time.Now().Add(time.Minute)}
	for _, planned := range []bool{true, false} {
		if err := r.check(Traits{}, time.Minute, []Passage{{Span: around, Planned: planned}}); (err != nil) != planned {
			t.Errorf("planned %t: got %v", planned, err)
		}
	}
}

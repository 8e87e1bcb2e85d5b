package backup

import (
	"slices"
	"testing"
	"time"
)

func TestReasonIsListedAndRemovedWithItsBackup(t *testing.T) {
	raw := sample(t)
	for _, reason := range []Reason{NewVersion, NewSettings, Rollback, Manual} {
		s := newStore(t)
		o := options(t, replay(raw), s)
		o.Reason = reason
		entry, _, err := taker(t, o).Take(t.Context())
		if err != nil {
			t.Fatal(err)
		}

		listed, err := Outline(t.Context(), s, entry.Cluster)
		if err != nil || len(listed) != 1 || listed[0].Reason != reason {
			t.Fatalf("got %+v, %v; want one backup with the reason %s", listed, err, reason)
		}

		_, err = Prune(t.Context(), s, []Removal{{Entry: listed[0]}})
		if left := keys(t, s); err != nil || len(left) > 0 {
			t.Errorf("its removal leaves %q: %v", left, err)
		}
	}
}

func TestBackupWithAReasonStaysForAWeek(t *testing.T) {
	const day, span = 24 * time.Hour, 9 * 24 * time.Hour
	for days, want := range map[time.Duration]bool{0: true, 6 * day: true, 8 * day: false} {
		age := days + 110*time.Minute // not the last of its hour
		before := taken(age, int64((span-age)/time.Second)+10)
		before.Reason = NewVersion

		left := settle(t, append(every(30*time.Minute, span), before), noon, RetentionState{Generation: 1})
		if got := slices.ContainsFunc(left, func(e Entry) bool { return e.ID == before.ID }); got != want {
			t.Errorf("after %s it exists: %t, want %t", age, got, want)
		}
	}
}

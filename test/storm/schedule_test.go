package storm

import (
	"reflect"
	"strings"
	"testing"
)

func generated(seed uint64, count int) (r Report) {
	r.Traits = DrawTraits(seed)
	for front := range Generate(seed) {
		if len(r.Passages) == count {
			break
		}
		r.Passages = append(r.Passages, Passage{Front: front})
	}
	return r
}

func TestScheduleIsSeededAndReplays(t *testing.T) {
	one, again, other := generated(1, 36), generated(1, 36), generated(2, 36)
	if one.Schedule() != again.Schedule() || one.Schedule() == other.Schedule() {
		t.Error("the seed does not decide the schedule")
	}
	for _, k := range kinds() {
		if !strings.Contains(one.Schedule(), k.name) {
			t.Errorf("36 fronts lack %s", k.name)
		}
	}

	world, fronts, err := Parse("\ufeff" + strings.ReplaceAll(one.Schedule(), "\n", " \r\n"))
	if err != nil || len(fronts) != 36 {
		t.Fatalf("got %d fronts and %v, want 36", len(fronts), err)
	}
	if !reflect.DeepEqual(world, one.Traits) {
		t.Errorf("got the world %s, want %s", world, one.Traits)
	}
	for i, p := range one.Passages {
		if !reflect.DeepEqual(fronts[i], p.Front) {
			t.Errorf("front %d: got %s, want %s", i, fronts[i], p.Front)
		}
	}
}

func TestWrongScheduleNamesItsLine(t *testing.T) {
	for _, line := range []string{"0s pause", "0s rain 1 5s", "0s pause -1 5s", "soon pause 1 5s", "0s pause 1 5", "world masters=2", "world rain=on"} {
		if _, _, err := Parse("0s pause 1 5s\n" + line); err == nil || !strings.HasPrefix(err.Error(), "line 2: ") {
			t.Errorf("%s: got %v, want an error in line 2", line, err)
		}
	}
}

func TestStuckLeaderOutlastsTheEventThatNeedsTheStore(t *testing.T) {
	for schedule, want := range map[string]string{
		"0s pause 1 5s\n20s masters-to-zero 3 5s": "0s pause 1 5s 20s masters-to-zero 3 5s",
		"0s pause 1 5s\n20s masters-to-zero 4 5s": "0s stuck-leader 0 1m35s 1m10s pause 1 5s 1m30s masters-to-zero 4 5s",
	} {
		_, fronts, err := Parse(schedule)
		if err != nil {
			t.Fatal(err)
		}
		if got := strings.Join(strings.Fields(fronts[0].withStuckLeader().String()), " "); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

package repair

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"rekindle/agent/store"
)

func TestDailyLimitEndsAfterADay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		records := store.NewDir(t.TempDir())
		replace := func(n int) error {
			id := fmt.Sprint("i-", n)
			masters := pool{name: "the control plane", size: 1, maxUnavailable: 1, listed: []string{id}}
			return masters.reserveSlot(t.Context(), records, id, diskCheck)
		}

		for n := range perDay {
			if err := replace(n); err != nil {
				t.Fatal(err)
			}
			pass(time.Hour)
		}
		if replace(perDay) == nil {
			t.Fatal("got one more replacement on the same day, want a refusal")
		}

		pass(30 * 24 * time.Hour)
		if err := replace(perDay); err != nil {
			t.Errorf("a month later: got %q, want the replacement", err)
		}
	})
}

// One fault may have hit the nodes that hold all replicas of a database, one in each zone's group.
func TestOneFailureReplacesOneInstanceAtATimeInAllGroups(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		records := store.NewDir(t.TempDir())
		replace := func(group, check string) error {
			p := pool{name: group, size: 2, maxUnavailable: 1, listed: []string{group + "-1", group + "-2"}}
			return p.reserveSlot(t.Context(), records, group+"-1", check)
		}

		if err := errors.Join(replace("a", silentCheck), replace("b", diskCheck), replace(controlPlane, silentCheck)); err != nil {
			t.Errorf("the first instance, another failure and a master: got %q, want all replaced", err)
		}
		if err := replace("c", silentCheck); !strings.Contains(fmt.Sprint(err), "a-1 was just replaced") {
			t.Errorf("the same failure in another group: got %v, want a refusal that names a-1", err)
		}
		pass(apart)
		if err := replace("c", silentCheck); err != nil {
			t.Errorf("after %s: got %q, want the replacement", apart, err)
		}
	})
}

package move

import (
	"context"
	"testing"
	"testing/synctest"
	"time"
)

func TestGoingBackWaitsForTheWholeGracePeriod(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var left time.Time
		ended := awaitEnd(t.Context(), func(context.Context) bool {
			left = time.Now()
			return true
		})
		if waited := time.Since(left); !ended || waited != servesFor {
			t.Errorf("got %t after %s, want true after %s", ended, waited, servesFor)
		}
	})
}

func TestGoingBackGivesUpOnAPIServersThatStay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		ended := awaitEnd(t.Context(), func(context.Context) bool { return false })
		if waited := time.Since(began); ended || waited != leavesWithin {
			t.Errorf("got %t after %s, want false after %s", ended, waited, leavesWithin)
		}
	})
}

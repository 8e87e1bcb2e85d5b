package wait

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"
)

func TestUntilReturnsAtItsMoment(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		moment := time.Now().Add(time.Hour)
		if err := Until(t.Context(), moment); err != nil || !time.Now().Equal(moment) {
			t.Errorf("got %v at %s, want nil at %s", err, time.Now(), moment)
		}
	})
}

func TestUntilEndsWithItsContext(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if err := Until(ctx, time.Now().Add(time.Hour)); !errors.Is(err, context.Canceled) {
		t.Errorf("got %v, want %v", err, context.Canceled)
	}
}

package stall

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"
)

func TestStallAndGracePeriod(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		start, stalled := time.Now(), errors.New("stalled")
		ctx, timer := Start(t.Context(), time.Minute, stalled)
		defer timer.Stop()
		late, cancel := WithGracePeriod(ctx, time.Second)
		defer cancel()
		timer.Pause()
		time.Sleep(time.Hour)
		timer.Reset()
		<-late.Done()
		if took := time.Since(start); took != time.Hour+time.Minute+time.Second || !errors.Is(context.Cause(late), stalled) {
			t.Errorf("after %s: %v", took, context.Cause(late))
		}
	})
}

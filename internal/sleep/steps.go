package sleep

import (
	"context"
	"time"
)

const (
	stepPeriod   = 10 * time.Second
	smallestStep = time.Minute
)

// ClockSteps signals when the wall clock has been set by more than a minute, until ctx ends. Timers do not notice that.
func ClockSteps(ctx context.Context, wall func() time.Time) <-chan struct{} {
	stepped := make(chan struct{}, 1)
	began, wallBegan := time.Now(), wall().Round(0)
	go func() {
		ticker := time.NewTicker(stepPeriod)
		defer ticker.Stop()
		for known := time.Duration(0); ; {
			select {
			case <-ctx.Done():
				return
			case <-ticker.C:
			}

			if offset := wall().Round(0).Sub(wallBegan) - time.Since(began); (offset-known).Abs() > smallestStep && len(stepped) == 0 {
				known = offset
				stepped <- struct{}{}
			}
		}
	}()
	return stepped
}

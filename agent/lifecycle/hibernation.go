package lifecycle

import (
	"sync"
	"time"

	"golang.org/x/sys/unix"
)

// clock tracks when the machine last started or resumed.
type clock struct {
	slept func() time.Duration // since the machine was started

	mu     sync.Mutex
	before time.Duration // the value of slept at the last check
	since  time.Time
}

// machineClock outlives a Watcher. A successor that did not know of a hibernation would act on the notice that announced it.
var machineClock = sync.OnceValue(newClock)

// newClock returns the real machine's clock.
func newClock() *clock {
	c := &clock{slept: slept}
	var now unix.Sysinfo_t
	if unix.Sysinfo(&now) == nil {
		c.since = time.Now().Add(-time.Duration(now.Uptime) * time.Second)
	}
	c.before = c.slept()
	return c
}

// slept returns the total time in hibernation since boot, during which the monotonic clock stops.
func slept() time.Duration {
	var withMetadata, without unix.Timespec
	if unix.ClockGettime(unix.CLOCK_BOOTTIME, &withMetadata) != nil || unix.ClockGettime(unix.CLOCK_MONOTONIC, &without) != nil {
		return 0
	}
	return time.Duration(withMetadata.Nano() - without.Nano())
}

// awake returns when the machine last started or resumed. woke is how long it has hibernated since the previous call.
func (c *clock) awake() (since time.Time, woke time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	now := c.slept()
	if rest := now - c.before; rest >= time.Second {
		c.before, c.since, woke = now, time.Now(), rest
	}
	return c.since, woke
}

// upSince returns when the machine last started or resumed. After a hibernation it triggers a resync: processes continue as if no time had
// passed, but certificates may have expired and the node's etcd member may have been removed.
func (w *Watcher) upSince() time.Time {
	since, woke := w.clock.awake()
	if woke > 0 {
		w.Logger.Info("the machine was hibernated: applying the plan again", "for", woke.Round(time.Second))
		w.Resync()
	}
	return since
}

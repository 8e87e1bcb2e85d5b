package backup

import (
	"testing"
	"time"

	"rekindle/agent/config"
)

func TestIntervalFollowsTheWrites(t *testing.T) {
	const minute = time.Minute
	for name, c := range map[string]struct {
		config         config.EtcdBackup
		mib, perSecond int64
		least, most    time.Duration
	}{
		"no writes":      {mib: 200, least: 60 * minute, most: 60 * minute},
		"idle":           {mib: 200, perSecond: 10, least: 30 * minute, most: 59 * minute},
		"busy":           {mib: 200, perSecond: 2000, least: 15 * minute, most: 15 * minute},
		"large":          {mib: 8000, perSecond: 100, least: 60 * minute, most: 60 * minute},
		"without deltas": {config: config.EtcdBackup{NoDeltas: true}, least: 15 * minute, most: 15 * minute},
		"set, and idle":  {config: config.EtcdBackup{Interval: 5 * minute}, least: 5 * minute, most: 5 * minute},
		"set, and busy":  {config: config.EtcdBackup{Interval: 360 * minute}, perSecond: 2000, least: 360 * minute, most: 360 * minute},
	} {
		c.config.Deltas = 2 * time.Second
		if got := CadenceOf(c.config).Interval(c.mib<<20, 600*c.perSecond, 10*minute); got < c.least || got > c.most {
			t.Errorf("%s: got %s, want %s to %s", name, got, c.least, c.most)
		}
	}
}

func TestIntervalOfEmptySettings(t *testing.T) {
	if got := CadenceOf(config.EtcdBackup{}).Interval(0, 1, time.Minute); got != time.Hour {
		t.Errorf("got %s, want an hour", got)
	}
}

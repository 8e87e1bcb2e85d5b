package host

import (
	"context"
	"fmt"
	"log/slog"
	"time"

	"github.com/coreos/go-systemd/v22/daemon"
)

// Notify sends a state such as "READY=1" or "STATUS=waiting for tags" to systemd, one assignment per line. It does nothing unless
// systemd started this process.
func Notify(state string) error {
	if _, err := daemon.SdNotify(false, state); err != nil {
		return fmt.Errorf("sd_notify: %w", err)
	}
	return nil
}

// Ready is the state of a service that is up.
const Ready = daemon.SdNotifyReady

// Watchdog pings the systemd watchdog twice per WatchdogSec while healthy returns nil, until ctx is done. It returns immediately if the
// unit has no WatchdogSec. Errors from healthy are logged, so that the journal shows why systemd killed the process.
func Watchdog(ctx context.Context, log *slog.Logger, healthy func() error) error {
	interval, err := daemon.SdWatchdogEnabled(false)
	if err != nil {
		return fmt.Errorf("watchdog: %w", err)
	}
	if interval == 0 {
		return nil
	}
	tick := time.NewTicker(interval / 2)
	defer tick.Stop()
	for {
		if err := healthy(); err != nil {
			log.Error("unhealthy: not pinging the systemd watchdog", "err", err)
		} else if err := Notify(daemon.SdNotifyWatchdog); err != nil {
			log.Warn("cannot ping the systemd watchdog", "err", err)
		}
		select {
		case <-ctx.Done():
			return nil
		case <-tick.C:
		}
	}
}

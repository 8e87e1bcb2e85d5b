package host

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"strconv"

	"github.com/coreos/go-systemd/v22/dbus"
	godbus "github.com/godbus/dbus/v5"
)

// NewEarlySystemd returns a client that works before the system bus has started. It needs root. The caller closes it.
func NewEarlySystemd(log *slog.Logger) *Systemd {
	s := NewSystemd(log)
	s.Dial, s.DialBus = dbus.NewSystemdConnectionContext, dialManager
	return s
}

// dialManager connects to systemd's private socket, as systemctl does for root. No bus is behind it, so it takes no Hello.
func dialManager(ctx context.Context) (*godbus.Conn, error) {
	conn, err := godbus.Dial("unix:path=/run/systemd/private", godbus.WithContext(ctx))
	if err != nil {
		return nil, err
	}
	if err := conn.Auth([]godbus.Auth{godbus.AuthExternal(strconv.Itoa(os.Getuid()))}); err != nil {
		return nil, errors.Join(err, conn.Close())
	}
	return conn, nil
}

// PowerOff ends all processes, unmounts the disks and powers off, like `systemctl poweroff --force`. It waits for no unit.
func (s *Systemd) PowerOff(ctx context.Context) error {
	if err := s.callBus(ctx, systemdName, systemdPath, systemdManager+".PowerOff", nil); err != nil {
		return fmt.Errorf("power off: %w", err)
	}
	return nil
}

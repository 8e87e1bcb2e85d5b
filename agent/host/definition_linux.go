package host

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/coreos/go-systemd/v22/dbus"
)

// Definition asks systemd which files a service starts with, and reads them. The properties are those of org.freedesktop.systemd1(5).
func (s *Systemd) Definition(ctx context.Context, unit string) (Definition, error) {
	var properties map[string]any
	err := s.call(ctx, func(c *dbus.Conn) (err error) {
		properties, err = c.GetAllPropertiesContext(ctx, unit)
		return err
	})
	var shared []string
	if err == nil {
		err = s.callBus(ctx, systemdName, systemdPath, "org.freedesktop.DBus.Properties.Get", []any{systemdManager, "Environment"}, &shared)
	}
	if err != nil {
		return Definition{}, fmt.Errorf("unit %s: %w", unit, err)
	}

	paths, _ := properties["DropInPaths"].([]string)
	paths = append(paths, text(properties["FragmentPath"]))
	variables, _ := properties["EnvironmentFiles"].([][]any) // each is a pattern, and whether it is optional
	for _, entry := range variables {
		matches, _ := filepath.Glob(text(entry[0])) // systemd reads nothing for a bad pattern either
		paths = append(paths, matches...)
	}

	d := Definition{Files: map[string]string{}}
	d.Outdated, _ = properties["NeedDaemonReload"].(bool)
	for _, p := range paths {
		content, _ := os.ReadFile(p) // a file that is gone is as good as an empty one
		d.Files[p] = string(content)
	}
	d.Files[""] = strings.Join(shared, "\n")
	return d, nil
}

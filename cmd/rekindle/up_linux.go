package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	"github.com/coreos/go-systemd/v22/dbus"
	"github.com/coreos/go-systemd/v22/util"
	"github.com/spf13/cobra"

	"rekindle/agent/config"
	"rekindle/agent/host"
	"rekindle/agent/load"
)

func upCommand(shared *globalFlags) *cobra.Command {
	var file string
	var wait bool
	var timeout time.Duration
	command := &cobra.Command{
		Use:   "up [KEY=VALUE...]",
		Short: "store a configuration from a user-data script, and start the agent",
		Long: `Validates the configuration, saves it across reboots, and starts rekindle.service without waiting for it, because units
ordered after cloud-init cannot start until the user-data script has exited. The configuration is kept in
/var/lib/rekindle/up.yaml, and overrides user-data.`,
		Example: `  rekindle up STORE=s3://my-bucket/prod ENVIRONMENT=staging
  rekindle up --config - <<EOF
  store: s3://my-bucket/prod
  EOF`,
		Args: cobra.ArbitraryArgs,
		RunE: func(c *cobra.Command, args []string) error {
			data, name, err := configFromArgs(c.InOrStdin(), file, args)
			if err != nil {
				return err
			}
			if _, problems := config.Check(name, data); problems.Err() != nil {
				return exit{exitUsage, problems}
			}
			if layers, _, _ := config.Read(name, data); len(layers) == 0 {
				return exit{exitUsage, fmt.Errorf("%s: nothing to hand over: there is no configuration in it, so the saved configuration is unchanged", name)}
			}
			// Persist it: scripts run only on the first boot, and the node must come back after a reboot without them.
			if err := load.HandOver(c.Context(), shared.root, data); err != nil {
				return err
			}
			if err := startAgent(c.Context(), shared.root); err != nil {
				return err
			}
			if !wait {
				return nil
			}
			now, err := readStatus(c.Context(), shared.path(statusPath), true, timeout)
			if err != nil {
				return err
			}
			if now.ExitCode() != 0 {
				return exit{now.ExitCode(), fmt.Errorf("%s: %s", now.Reason, now.Message)}
			}
			return nil
		},
	}
	flags := command.Flags()
	flags.StringVar(&file, "config", "", `configuration file, in any form that user-data can have; "-" reads standard input`)
	flags.BoolVar(&wait, "wait", false, "wait until the node is ready or failed; do not use it in a user-data script")
	flags.DurationVar(&timeout, "timeout", 15*time.Minute, "how long to wait")
	return command
}

// configFromArgs returns the configuration from --config or from the KEY=VALUE arguments, and the name of its source.
func configFromArgs(stdin io.Reader, file string, args []string) ([]byte, string, error) {
	switch {
	case file != "" && len(args) > 0:
		return nil, "", exit{exitUsage, errors.New("give --config or KEY=VALUE, not both")}
	case file == "-":
		data, err := readInput(stdin, file)
		return data, "standard input", err
	case file != "":
		file = configFile(file)
		data, err := os.ReadFile(file)
		if err != nil {
			err = exit{exitUsage, err}
		}
		return data, file, err
	case len(args) == 0:
		return nil, "", incomplete("nothing to hand over: give --config or KEY=VALUE")
	}
	var lines strings.Builder
	for _, arg := range args {
		key, value, found := strings.Cut(arg, "=")
		if !found || strings.ContainsAny(value, "\r\n") {
			return nil, "", exit{exitUsage, fmt.Errorf("%q: not KEY=VALUE in one line", arg)}
		}
		fmt.Fprintf(&lines, "%s=%s\n", key, requote(value))
	}
	return []byte(lines.String()), "command line", nil
}

// requote restores the quotes that the shell removed and that a KEY=VALUE line needs. An already quoted value is unchanged.
func requote(value string) string {
	if n := len(value); n > 1 && value[0] == value[n-1] && (value[0] == '"' || value[0] == '\'') {
		return value
	}
	if !strings.ContainsAny(value, " \t\"'#") {
		return value
	}
	if !strings.Contains(value, "'") {
		return "'" + value + "'"
	}
	return `"` + strings.NewReplacer(`\`, `\\`, `"`, `\"`, "$", `\$`, "`", "\\`").Replace(value) + `"`
}

// startAgent restarts the service, so that an agent waiting for this configuration reads it. Without systemd, as in the lab, the restart
// is left to whoever started the agent.
func startAgent(ctx context.Context, root string) error {
	if host.New(root).Simulated() || !util.IsRunningSystemd() {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	bus, err := dbus.NewSystemConnectionContext(ctx)
	if err != nil {
		return fmt.Errorf("systemd: %w", err)
	}
	defer bus.Close()
	if _, err := bus.RestartUnitContext(ctx, "rekindle.service", "replace", nil); err != nil {
		return fmt.Errorf("rekindle.service: %w (install the unit from the systemd folder into the image)", err)
	}
	return nil
}

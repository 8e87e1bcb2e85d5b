package fakesystemd

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"rekindle/agent/host"
)

// definition is a parsed service unit.
type definition struct {
	*unitFile
	kind         string               // simple, notify, oneshot
	commands     map[string][]command // by their directive: ExecStart ...
	remain       bool
	restart      bool // Restart=always
	killMainOnly bool // KillMode=process: children outlive the main process

	startTimeout, stopTimeout, restartDelay time.Duration

	burst    int // starts within interval
	interval time.Duration
}

// significantDirective matches directives that affect what runs or when. The runner rejects a unit that uses one not listed in
// supportedDirectives. It ignores other unknown directives (limits, namespaces, users).
var (
	supportedDirectives = []string{
		"Unit.ConditionPathExists", "Unit.StartLimitIntervalSec", "Unit.StartLimitBurst",
		"Service.ExecStartPre", "Service.ExecStart", "Service.ExecReload", "Service.Restart", "Service.RestartSec",
		"Service.TimeoutStartSec", "Service.TimeoutStopSec", "Service.KillMode", "Service.Environment", "Service.EnvironmentFile",
		"Service.RuntimeDirectory", "Service.RuntimeDirectoryPreserve",
	}
	significantDirective = regexp.MustCompile(`^(Unit\.(Requisite|BindsTo|Condition|Assert|StartLimit)|Install\.(RequiredBy|UpheldBy)|` +
		`Service\.(Exec|Restart|Timeout|StartLimit|.*(Kill|Signal|Environment|Directory|ExitStatus)))`)
)

// definition loads a unit from its current files.
func (r *Runner) definition(name string) (*definition, error) {
	u, err := loadUnit(r.host, name)
	if err != nil {
		return nil, err
	}
	return u.define()
}

func (u *unitFile) define() (*definition, error) {
	switch {
	case u.masked:
		return nil, fmt.Errorf("unit %s is masked (systemctl unmask %[1]s)", u.name)
	case u.fragment == "":
		return nil, fmt.Errorf("unit %s not found in %s", u.name, strings.Join(unitPath, ", "))
	case path.Ext(u.name) != ".service":
		return nil, fmt.Errorf("unit %s: simulated nodes, which have no systemd, run services only", u.name)
	}
	d := &definition{unitFile: u, commands: map[string][]command{}}
	var errs []error
	for _, key := range slices.Sorted(maps.Keys(u.settings)) {
		if significantDirective.MatchString(key) && !slices.Contains(supportedDirectives, key) {
			errs = append(errs, fmt.Errorf("%s=: simulated nodes do not support this directive", path.Ext(key)[1:]))
		}
	}
	one := func(key string, known ...string) string { // the first is the default
		value := u.last(key, known[0])
		if !slices.Contains(known, value) {
			errs = append(errs, fmt.Errorf("%s=%s: simulated nodes support %s only", path.Ext(key)[1:], value, strings.Join(known, ", ")))
		}
		return value
	}
	span := func(key, fallback string) time.Duration {
		value, err := timespan(u.last(key, fallback))
		if err != nil {
			errs = append(errs, fmt.Errorf("%s: %w", path.Ext(key)[1:], err))
		}
		return value
	}
	d.kind = one("Service.Type", "simple", "notify", "oneshot")
	d.remain = one("Service.RemainAfterExit", "no", "yes") == "yes"
	d.restart = one("Service.Restart", "no", "always") == "always"
	d.killMainOnly = one("Service.KillMode", "control-group", "process") == "process"
	defaultTimeout := "90s"
	if d.kind == "oneshot" {
		defaultTimeout = "infinity"
	}
	d.startTimeout = cmp.Or(span("Service.TimeoutStartSec", defaultTimeout), infinity)
	d.stopTimeout = cmp.Or(span("Service.TimeoutStopSec", "90s"), infinity)
	d.restartDelay = span("Service.RestartSec", "100ms")
	d.interval = span("Unit.StartLimitIntervalSec", "10s")
	burst, err := strconv.Atoi(u.last("Unit.StartLimitBurst", "5"))
	if err != nil {
		errs = append(errs, fmt.Errorf("StartLimitBurst: %w", err))
	}
	d.burst = burst
	for _, key := range []string{"ExecStartPre", "ExecStart", "ExecReload"} {
		for _, line := range u.settings["Service."+key] {
			c, err := parseCommand(line)
			if err != nil {
				errs = append(errs, fmt.Errorf("%s=%s: %w", key, line, err))
			}
			d.commands[key] = append(d.commands[key], c)
		}
	}
	if n := len(d.commands["ExecStart"]); n == 0 || n > 1 && d.kind != "oneshot" {
		errs = append(errs, fmt.Errorf("Type=%s with %d ExecStart", d.kind, n))
	}
	if d.remain && d.kind != "oneshot" {
		errs = append(errs, fmt.Errorf("RemainAfterExit=yes with Type=%s: simulated nodes support it with oneshot only", d.kind))
	}
	if err := errors.Join(errs...); err != nil {
		return nil, fmt.Errorf("%s: %w", u.fragment, err)
	}
	return d, nil
}

// conditionsMet reports whether the unit's start conditions hold.
func (d *definition) conditionsMet(h *host.Host) (bool, error) {
	for _, value := range d.settings["Unit.ConditionPathExists"] {
		p, not := strings.CutPrefix(value, "!")
		entry, err := h.Stat(p)
		if err != nil || (entry.Kind != "") == not {
			return false, err
		}
	}
	return true, nil
}

// clean reports whether the main process's exit counts as a success.
func clean(e host.Exit) bool {
	return !e.Unknown && e.Code == 0 && slices.Contains([]syscall.Signal{0, syscall.SIGHUP, syscall.SIGINT, syscall.SIGTERM, syscall.SIGPIPE}, e.Signal)
}

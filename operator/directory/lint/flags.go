package lint

import (
	_ "embed"
	"fmt"
	"maps"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"
)

// flagList has a line "FLAG TYPE COMPONENT..." for each flag that the components' --help shows. flags.sh writes it.
//
//go:embed flags.txt
var flagList string

// flagTypes maps each flag to its type, by component.
var flagTypes = sync.OnceValue(func() map[string]map[string]string {
	all := map[string]map[string]string{}
	for line := range strings.Lines(flagList) {
		words := strings.Fields(line)
		if all[words[0]] == nil {
			all[words[0]] = map[string]string{}
		}
		for _, component := range words[2:] {
			all[words[0]][component] = words[1]
		}
	}
	return all
})

// Flags returns the names of a component's flags, in any of the supported versions.
func Flags(component string) (names []string) {
	for name, owners := range flagTypes() {
		if _, has := owners[component]; has {
			names = append(names, name)
		}
	}
	return names
}

// flagValues checks the operator's flags against the types that their component parses. A custom image may have other flags.
func (l *linter) flagValues(c component) {
	if c.Disabled || c.Image != "" {
		return
	}
	for _, name := range slices.Sorted(maps.Keys(c.ExtraArgs)) {
		if value := c.ExtraArgs[name]; value != nil {
			l.flagValue(c, c.setting+".extraArgs."+name, name, *value)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(c.RepeatedArgs)) {
		if flagTypes()[name] == nil {
			l.warn(c.setting+".repeatedArgs."+name, "no component's --help shows this flag", "check its spelling")
		}
		for _, value := range c.RepeatedArgs[name] {
			l.flagValue(c, c.setting+".repeatedArgs."+name, name, value)
		}
	}
}

func (l *linter) flagValue(c component, setting, name, value string) {
	owners := flagTypes()[name]
	kind, has := owners[c.name]
	if !has && len(owners) > 0 { // only a warning, because --help hides deprecated flags
		l.warn(setting, fmt.Sprintf("%s --help does not show this flag, and it does not start with an unknown one", c.name),
			"it is a flag of "+strings.Join(slices.Sorted(maps.Keys(owners)), " and "))
	}
	if remedy := misfit(kind, value); remedy != "" {
		l.fail(setting, fmt.Sprintf("%s would not start with the value %q", c.name, value), remedy)
	}
}

// misfit says what to write if package pflag would refuse a value for a type, and returns "" otherwise.
func misfit(kind, value string) string {
	var err error
	remedy := "write a whole number"
	switch kind {
	case "bool":
		_, err = strconv.ParseBool(value)
		remedy = "write true or false"
	case "int", "int64":
		_, err = strconv.ParseInt(value, 0, 64)
	case "int32":
		_, err = strconv.ParseInt(value, 0, 32)
	case "Level":
		_, err = strconv.ParseUint(value, 10, 31)
	case "uint", "uint32", "uint64":
		_, err = strconv.ParseUint(value, 0, 64)
	case "float", "float32":
		_, err = strconv.ParseFloat(value, 64)
		remedy = "write a number"
	case "duration":
		_, err = time.ParseDuration(value)
		remedy = "write a duration with its unit, such as 30s, 5m or 24h"
	case "ip":
		if value != "" && net.ParseIP(strings.TrimSpace(value)) == nil {
			return "write an IP address"
		}
	}
	if err != nil {
		return remedy
	}
	return ""
}

package convert

import (
	"maps"
	"path"
	"slices"
	"strings"
)

// usual has the values with which fields or flags mean the same here as in the old tool. Each key is a glob for names, and each value
// has globs for values, between spaces.
type usual map[string]string

// judge reports whether the table has a name, and whether it has that value for it.
func (u usual) judge(name, value string) (known, same bool) {
	for names, values := range u {
		if matches(names, name) {
			known = true
			same = same || slices.ContainsFunc(strings.Fields(values), func(glob string) bool { return matches(glob, value) })
		}
	}
	return known, same
}

func matches(glob, text string) bool {
	is, _ := path.Match(glob, text) // a bad glob matches nothing
	return is
}

const sameHere = "it is the same here"

// skipUsual claims the fields below f that the table names: as not needed with a usual value, and otherwise for a person.
func (c *converter) skipUsual(f *field, table usual, todo string) {
	for _, name := range slices.Sorted(maps.Keys(table)) {
		own := f.get(name)
		if _, same := table.judge(name, own.flagValue()); same {
			c.skip(own, sameHere)
		}
		c.person(own, todo)
	}
}

// ownDefaults are the settings whose defaults here are not those of Kubernetes.
var ownDefaults = []string{
	"kubelet.config.kubeReserved", "kubelet.config.evictionHard", "kubelet.config.shutdownGracePeriod", "kubelet.config.serializeImagePulls",
	"kubelet.config.containerLogMaxSize", "kubelet.config.crashLoopBackOff", "kubelet.config.tlsCipherSuites",
	"kubernetes.apiServer.extraArgs.audit-policy-file", "kubernetes.apiServer.extraArgs.profiling",
}

// nameOwnDefaults lists what changes because the input does not set it.
func (c *converter) nameOwnDefaults() {
	var names []string
	for _, setting := range ownDefaults {
		if c.valueAt(at(setting)) == nil && c.valueAt(minions.at(setting)) == nil {
			names = append(names, setting[strings.LastIndex(setting, ".")+1:])
		}
	}
	if len(names) > 0 {
		c.todo("defaults", "the input does not set these, and new nodes have other values: "+strings.Join(names, ", ")+
			". Read them in `rekindle plan`. With kubeReserved, fewer pods fit on a node")
	}
}

package lint

import (
	"fmt"
	"path"
	"slices"
	"strings"

	"rekindle/agent/apply"
	"rekindle/agent/config"
	"rekindle/agent/plan"
)

// unwritablePaths warns of each path that the agent's unit keeps it from writing. It is no error, because an image may allow more.
func (l *linter) unwritablePaths() {
	paths := l.plan.Paths()
	for _, d := range l.plan.Dirs {
		paths = append(paths, d.Path)
	}

	for _, name := range paths {
		setting := l.settingOf(name)
		switch {
		case apply.IsState(name) && !slices.ContainsFunc(l.plan.Dirs, func(d plan.Dir) bool { return d.Path == name }):
			l.fail(setting, name+": the agent or etcd keeps its own data there", "choose another path")
		case strings.HasPrefix(name, "/tmp/"), strings.HasPrefix(name, "/var/tmp/"):
			l.warn(setting, name+": only the agent would see it, because its temporary directories are private", "choose a path below /var/lib")
		case !apply.MayWrite(name):
			l.warn(setting, fmt.Sprintf("%s: %v, so new nodes do not boot", name, apply.ErrUnwritable),
				"choose another path, or allow this one in the image: see docs/explanations/machine.md")
		}
	}
}

// settingOf returns the entry of `files` that has a path, or "".
func (l *linter) settingOf(name string) string {
	at := slices.IndexFunc(l.config.Files, func(f config.File) bool { return f.Path == name })
	if at < 0 {
		return ""
	}
	return fmt.Sprintf("files[%d].path", at)
}

// beforeTheAgent are units that have started before the agent writes its first file.
var beforeTheAgent = []string{
	plan.AgentUnit, "sysinit.target", "basic.target", "local-fs.target", "local-fs-pre.target",
	"network-pre.target", "network.target", "network-online.target",
}

// impossibleOrders warns of services that want to start before the agent that writes them.
func (l *linter) impossibleOrders() {
	for _, u := range l.plan.Units {
		at := slices.IndexFunc(l.config.Units, func(own config.Unit) bool { return own.Name == u.Name })
		setting := ""
		if at >= 0 {
			setting = fmt.Sprintf("units[%d]", at)
		}

		for _, later := range l.plan.Directive(u.Name, "Before") {
			if path.Ext(u.Name) == ".service" && slices.Contains(beforeTheAgent, later) {
				l.warn(setting, fmt.Sprintf("%s: Before=%s has no effect in a node's first boot, because the agent starts later", u.Name, later),
					"write Before=containerd.service, or put the unit into the image")
			}
		}
	}
}

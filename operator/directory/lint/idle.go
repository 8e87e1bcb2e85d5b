package lint

import (
	"cmp"
	"path"
	"reflect"

	"rekindle/agent/config"
	"rekindle/agent/node"
)

// idleSettings warns of settings that another setting leaves without an effect.
func (l *linter) idleSettings() {
	hasProxy := false
	for _, name := range []string{"HTTPS_PROXY", "https_proxy", "HTTP_PROXY", "http_proxy"} {
		hasProxy = hasProxy || l.config.Env[name] != ""
	}

	for _, c := range components(l.config) {
		runsHere := l.file("/etc/kubernetes/manifests/"+c.name+".yaml") != ""
		switch {
		case c.Disabled && hasSettings(c.Component):
			l.warn(c.setting+".disabled", "the other settings of "+c.setting+" have no effect", "remove them")
		case c.UseProxy && runsHere && !hasProxy && l.config.Proxy.URL == "":
			l.warn(c.setting+".useProxy", "has no effect, because env has no HTTPS_PROXY", "set proxy.url instead")
		}
	}

	if len(l.config.Proxy.NoProxy) > 0 && l.config.Proxy.URL == "" {
		l.warn("proxy.noProxy", "has no effect without proxy.url", "set that too, unless the image or user-data does")
	}
	dns, usual := l.config.Kubernetes.DNS, config.Default().Kubernetes.DNS
	if dns.Disabled && (dns.Image != "" || cmp.Or(dns.Replicas, usual.Replicas) != usual.Replicas) {
		l.warn("kubernetes.dns.disabled", "the other settings of kubernetes.dns have no effect", "remove them")
	}
	if l.config.Etcd.Image != "" && l.config.Etcd.RunAs == "unit" {
		l.warn("etcd.image", "has no effect, because etcd.runAs is unit", "remove it: etcd.version chooses the program")
	}
}

func hasSettings(c config.Component) bool {
	c.Disabled = false
	return !reflect.ValueOf(c).IsZero()
}

// agentSettings refuses a file among the image's settings, which the agent would ignore.
func (l *linter) agentSettings() {
	for _, name := range l.plan.Paths() {
		if path.Dir(name) == node.ConfigDir && path.Ext(name) == ".yaml" {
			l.fail(l.settingOf(name), name+": the agent reads only the image's files there", "write the settings into cluster.yaml")
		}
	}
}

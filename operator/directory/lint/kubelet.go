package lint

import (
	"fmt"
	"path"
	"strconv"
	"strings"

	"rekindle/agent/facts"
	"rekindle/agent/kubelet"
)

const (
	kubeletConfig  = "/var/lib/kubelet/config.yaml"
	kubeletDropIns = "/etc/kubernetes/kubelet.conf.d"
)

// kubeletProtections are fields of the kubelet's configuration, each with the flag that overrides it.
var kubeletProtections = []struct {
	protection
	flag string
}{
	{protection{name: "authentication.anonymous.enabled", holds: oneOf("", "false"), loss: "the kubelet answers anonymous requests"}, "anonymous-auth"},
	{protection{name: "authorization.mode", holds: oneOf("", "Webhook"), loss: "every service account can run commands in every pod"}, "authorization-mode"},
	{protection{name: "readOnlyPort", holds: oneOf("", "0"), loss: "anybody in the network can read the node's pods"}, "read-only-port"},
	{protection{name: "tlsMinVersion", holds: modernTLS.holds, loss: modernTLS.loss}, "tls-min-version"},
	{protection{name: "tlsCipherSuites", holds: isSet, loss: "weaker ciphers are offered"}, "tls-cipher-suites"},
	{protection{name: "protectKernelDefaults", holds: isTrue, loss: "the kubelet changes kernel settings", cis: true}, "protect-kernel-defaults"},
	{protection{name: "seccompDefault", holds: isTrue, loss: "pods run without a seccomp profile", cis: true}, "seccomp-default"},
	{protection{name: "podPidsLimit", holds: isPositive, loss: "one pod can use up the node's processes", cis: true}, "pod-max-pids"},
}

func isPositive(value string) bool {
	n, _ := strconv.ParseFloat(value, 64)
	return n > 0
}

// kubelet checks the settings that the kubelet ends up with.
func (l *linter) kubelet() {
	if l.file(kubeletConfig) == "" {
		return
	}
	fields := l.kubeletFields()

	for _, p := range kubeletProtections {
		setting, value := l.kubeletSetting(fields, p.name, p.flag)
		if !p.holds(value) && (!p.cis || l.config.Hardening == "cis") {
			l.warn(setting, p.loss, "leave this setting as the role has it")
		}
	}
	l.maxPods(l.kubeletSetting(fields, "maxPods", "max-pods"))
	l.kubeletStarts(fields)
	if l.config.Kubelet.ExtraArgs["register-with-taints"] != nil && fields["registerWithTaints"] != "" {
		l.fail("kubelet.extraArgs.register-with-taints", "replaces the taints of the role and of node.taints", "move its taints to node.taints")
	}
}

// kubeletFields returns the values of the kubelet's file and its drop-ins, by their dotted paths.
func (l *linter) kubeletFields() map[string]string {
	fields := map[string]string{}
	kubelet.Fields(fields, []byte(l.file(kubeletConfig)))
	for _, f := range l.plan.Files { // sorted, as the kubelet reads them
		if strings.HasPrefix(f.Path, kubeletDropIns+"/") && path.Ext(f.Path) == ".conf" {
			kubelet.Fields(fields, []byte(f.Content))
		}
	}
	return fields
}

// kubeletSetting returns the value that counts, and the setting that gives it.
func (l *linter) kubeletSetting(fields map[string]string, field, flag string) (setting, value string) {
	if given := l.config.Kubelet.ExtraArgs[flag]; given != nil {
		return "kubelet.extraArgs." + flag, *given
	}
	return "kubelet.config." + field, fields[field]
}

// maxPods warns if node.maxPods is overridden, or if a node's part of the pod network is too small for its pods.
func (l *linter) maxPods(setting, value string) {
	pods, _ := strconv.Atoi(value)
	switch wanted := l.config.Node.MaxPods; {
	case wanted == pods:
		setting = "node.maxPods"
	case wanted > 0:
		l.warn("node.maxPods", fmt.Sprintf("has no effect: %s wins, with %d", setting, pods), "use node.maxPods in both places")
	}

	capacity := l.config.PodCapacity()
	if l.plan.Network == nil || l.plan.Network.Mode != facts.ModeOverlay || !capacity.Network.Addr().Is4() {
		return
	}
	const unusable = 3 // the network's address, the gateway and the last one
	if addresses := 1<<max(32-capacity.NodeBits, 2) - unusable; pods > addresses+1 {
		l.warn(setting, fmt.Sprintf("a node takes %d pods, but its /%d has addresses for %d", pods, capacity.NodeBits, addresses),
			"lower it: the size of a node's part cannot change once the cluster runs")
	}
}

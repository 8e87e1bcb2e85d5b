package lint

import (
	"cmp"
	"fmt"
	"strings"

	"rekindle/agent/config"
	"rekindle/agent/plan"
	"rekindle/agent/plan/served"
)

func (l *linter) minor() int { return config.MinorOf(l.config.Kubernetes.Version) }

// flag returns the value of one of the component's extra flags, or "".
func (c component) flag(name string) string { return *cmp.Or(c.ExtraArgs[name], new("")) }

// programMinor returns the minor in the tag of a component's image, or 0 if its own image does not say.
func (l *linter) programMinor(c component) int {
	if c.Image == "" {
		return l.minor()
	}
	name, _, _ := strings.Cut(c.Image, "@")
	return config.MinorOf(name[strings.LastIndex(name, ":")+1:])
}

// version checks what a component that runs on this node must agree on with its version of Kubernetes.
func (l *linter) version(c component) {
	if l.file("/etc/kubernetes/manifests/"+c.name+".yaml") == "" && (c.name != "kubelet" || l.file(kubeletConfig) == "") {
		return
	}

	l.ownVersion(c)
	if l.programMinor(c) != l.minor() { // the tables do not know another program's gates
		return
	}
	l.gates(c)
	if c.name != "kube-apiserver" {
		return
	}
	for item := range strings.SplitSeq(c.flag("runtime-config"), ",") {
		if _, value, _ := strings.Cut(item, "="); strings.TrimSpace(value) != "" && misfit("bool", strings.TrimSpace(value)) != "" {
			l.fail(c.setting+".extraArgs.runtime-config", "kube-apiserver would not start with "+item, "write true or false")
		}
	}
	for _, name := range served.By(l.config.Kubernetes.Version, c.flag("runtime-config")).UnknownSwitches() {
		l.versionProblem(c, c.setting+".extraArgs.runtime-config", fmt.Sprintf("Kubernetes 1.%d has no API %s", l.minor(), name), "remove it")
	}
}

// ownVersion checks the image and the flags that give a component another version than kubernetes.version. The agent orders upgrades
// and guards the way back by that setting alone.
func (l *linter) ownVersion(c component) {
	program, emulated := l.programMinor(c), config.MinorOf(c.flag("emulated-version"))
	setting, behaves := c.setting+".image", program
	if emulated != 0 {
		setting, behaves = c.setting+".extraArgs.emulated-version", emulated
	}

	const skew = 3 // how far a program emulates back, and how far kube-proxy may lag
	mayLag := c.name == "kube-proxy" && behaves < l.minor() && behaves >= l.minor()-skew
	switch {
	case program != 0 && emulated != 0 && (emulated > program || emulated < program-skew):
		l.fail(setting, fmt.Sprintf("%s 1.%d cannot emulate 1.%d, and would not start", c.name, program, emulated), "remove it")
	case behaves != 0 && behaves != l.minor() && !mayLag:
		l.fail(setting, fmt.Sprintf("makes %s a 1.%d, but kubernetes.version is 1.%d", c.name, behaves, l.minor()),
			"make them agree: only kubernetes.version changes a cluster's minor safely")
	}

	const flag = "min-compatibility-version"
	oldest := config.MinorOf(c.flag(flag))
	if oldest != 0 && program != 0 && (program < 35 || oldest > behaves || oldest < program-skew) {
		l.fail(c.setting+".extraArgs."+flag, fmt.Sprintf("%s 1.%d would not start with it", c.name, program), "remove it")
	}
}

func (l *linter) gates(c component) {
	set := plan.Gates(l.config, c.ExtraArgs)
	if c.name == "kubelet" {
		set = plan.KubeletGates(l.config)
	}
	gates, known := served.GatesOf(l.minor(), set)
	if !known {
		return
	}

	for _, r := range gates.Refused() {
		_, shared := l.config.Kubernetes.FeatureGates[r.Gate]
		setting := "kubelet.config.featureGates." + r.Gate
		switch {
		case strings.Contains(c.flag(plan.GatesFlag), r.Gate):
			setting = c.setting + ".extraArgs." + plan.GatesFlag
		case shared || c.name != "kubelet":
			setting = "kubernetes.featureGates." + r.Gate
		}
		l.versionProblem(c, setting, r.Why, r.Remedy)
	}
}

// versionProblem reports what keeps a component from starting. It is only a warning for an image of the operator's, which may have more.
func (l *linter) versionProblem(c component, setting, why, remedy string) {
	if c.Image != "" {
		l.warn(setting, why+", unless this image differs", remedy)
		return
	}
	l.fail(setting, why+", so it would not start", remedy)
}

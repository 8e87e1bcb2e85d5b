// Package lint finds what a component would refuse or ignore in a plan. Nodes do not run these checks, so a new one cannot stop a
// cluster that works. The package does no I/O.
//
// To add a check, write a method of linter, and call it in Plan.
package lint

import (
	"slices"

	"rekindle/agent/config"
	"rekindle/agent/plan"
)

// Plan returns the mistakes in a plan. The Path of each is the setting that has caused it, or should be changed.
func Plan(c *config.Config, p *plan.Plan) config.Problems {
	l := &linter{config: c, plan: p}
	for _, component := range components(c) {
		l.flagValues(component)
		l.pod(component)
	}
	l.kubelet()
	l.idleSettings()
	l.agentSettings()
	l.unwritablePaths()
	l.impossibleOrders()
	l.containerd()
	l.apiPort()
	l.podCapacity()
	l.issuerBehindProxy()
	l.replacedNoProxy()
	return l.problems
}

type linter struct {
	config   *config.Config
	plan     *plan.Plan
	problems config.Problems
}

func (l *linter) fail(setting, message, remedy string) {
	l.problems = append(l.problems, config.Problem{Path: setting, Message: message, Remedy: remedy})
}

func (l *linter) warn(setting, message, remedy string) {
	l.problems = append(l.problems, config.Problem{Path: setting, Message: message, Remedy: remedy, Warning: true})
}

// file returns the content of a file in the plan, or "" if there is none or the node reads it from elsewhere.
func (l *linter) file(path string) string {
	at := slices.IndexFunc(l.plan.Files, func(f plan.File) bool { return f.Path == path })
	if at < 0 {
		return ""
	}
	return l.plan.Files[at].Content
}

// component is one of Kubernetes' programs, with the operator's settings.
type component struct {
	config.Component
	name, setting string
}

func components(c *config.Config) []component {
	k := c.Kubernetes
	return []component{
		{config.Component{ExtraArgs: c.Kubelet.ExtraArgs}, "kubelet", "kubelet"},
		{k.APIServer, "kube-apiserver", "kubernetes.apiServer"},
		{k.ControllerManager, "kube-controller-manager", "kubernetes.controllerManager"},
		{k.Scheduler, "kube-scheduler", "kubernetes.scheduler"},
		{k.Proxy, "kube-proxy", "kubernetes.proxy"},
	}
}

// Package lint finds what a component would refuse or ignore in a plan. Nodes do not run these checks, so a new one cannot stop a
// cluster that works. The package does no I/O.
//
// To add a check, write a method of linter, and call it in Plan.
package lint

import (
	"slices"

	"rekindle/agent/config"
	"rekindle/agent/facts"
	"rekindle/agent/plan"
)

// Plan returns the mistakes in a plan. The Path of each is the setting that has caused it, or should be changed.
func Plan(c *config.Config, p *plan.Plan) config.Problems {
	l := &linter{config: c, plan: p}
	for _, component := range components(c) {
		l.flagValues(component)
		l.pod(component)
		l.version(component)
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
	if c.AWS.Region != "" {
		l.problems = append(l.problems, c.ForeignARNs(facts.PartitionOf(c.AWS.Region))...)
	}
	return distinct(l.problems)
}

// distinct drops repetitions: a shared setting has the same problem in each component.
func distinct(all config.Problems) (once config.Problems) {
	for _, p := range all {
		if !slices.Contains(once, p) {
			once = append(once, p)
		}
	}
	return once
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

package check

import (
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	"rekindle/agent/config"
	"rekindle/agent/facts"
	"rekindle/agent/node"
	"rekindle/agent/plan"
	"rekindle/agent/status/reasons"
	"rekindle/internal/human"
	"rekindle/operator/directory"
	"rekindle/operator/directory/imageref"
	"rekindle/operator/directory/lint"
	"rekindle/operator/directory/offline"
)

// nodes makes the plan of every kind of node, or of those of one role.
func (c *checker) nodes(only string) {
	kinds, err := c.Directory.Kinds(c.arches)
	if err != nil {
		c.add(Finding{Problem: config.Problem{File: c.Place(directory.RolesDir), Message: err.Error()}})
	}
	names := distinct(kinds, func(k directory.Kind) string { return k.Role })
	sections := c.Config("", "").Sections.Roles
	for _, role := range append(sections, only) {
		if role != "" && !slices.Contains(names, role) {
			c.add(Finding{Problem: config.Problem{File: c.Place(directory.ClusterFile), Message: fmt.Sprintf("there is no role %q", role),
				Remedy: "the roles are " + strings.Join(names, ", ")}})
		}
	}

	c.Report.Kinds = slices.DeleteFunc(kinds, func(k directory.Kind) bool { return only != "" && k.Role != only })
	for _, k := range c.Report.Kinds {
		n := nodeCheck{checker: c, kind: k, settings: c.Config(k.Role, k.Pool)}
		n.run()
	}
}

// nodeCheck checks one kind of node.
type nodeCheck struct {
	*checker
	kind     directory.Kind
	settings config.Result
}

// report adds a problem. Every cluster has masters and minions, but it may have no other role, and any pool is for some roles only.
func (n nodeCheck) report(p config.Problem, doubtful bool) {
	usual := n.kind.Role == "minion" || n.kind.Role == "master" && n.kind.Pool == ""
	n.add(Finding{Problem: p, Doubtful: doubtful || !usual, Kinds: []directory.Kind{n.kind}})
}

func (n nodeCheck) run() {
	n.settings.Readable.LearnSecrets()
	for _, p := range n.settings.Problems {
		n.add(Finding{Problem: p, Kinds: []directory.Kind{n.kind}})
	}
	if n.settings.Config == nil {
		return
	}
	in, err := n.Input(n.kind)
	if err != nil {
		n.fail(err)
		return
	}
	for _, overlap := range node.Overlaps(&in.Config, in.Facts) {
		n.report(n.settings.At(overlap.Path, overlap), false)
	}

	p, err := n.Plan(n.kind)
	if reason, _ := reasons.Of(err); reason == reasons.AssetMissing || err != nil && n.IsCheckout() {
		p, err = n.PlanWithoutPrograms(n.kind) // to find the other mistakes too
		if err == nil && !n.noPrograms {
			n.missingPrograms(p)
		}
	}
	if err != nil {
		n.fail(err)
		return
	}
	in.Config.Cluster = p.Cluster
	n.inspect(&in.Config, p)
	n.noteUses(p)
	if n.kind.Role == "master" && p.Network != nil && p.Network.Mode == facts.ModeOverlay {
		n.Capacity = n.Capacity.Lesser(in.Config.PodCapacity())
	}
}

func (n nodeCheck) fail(err error) {
	for _, one := range offline.Unjoin(err) {
		text := strings.TrimPrefix(reasons.Message(one), "role "+n.kind.Role+": ")
		n.report(n.locate(text), isUndefined(text))
	}
}

// isUndefined reports whether an error is about a variable, which user-data may define.
func isUndefined(message string) bool { return strings.Contains(message, " is not defined: set env.") }

// missingPrograms reports the programs that a plan needs and the directory lacks. That is no doubt if it has another version's kubelet.
func (n nodeCheck) missingPrograms(p *plan.Plan) {
	versioned := n.settings.Config.Kubernetes.Version != ""
	programs := n.Below("kubernetes")
	if len(programs) == 0 || !versioned && n.Version() == "" {
		n.report(config.Problem{File: n.Name, Message: "has no kubelet, so no node can boot from it",
			Remedy: "run `" + human.Command("mirror", n.Name) + "`; `rekindle check --no-programs` needs none"}, true)
		return
	}

	for _, a := range p.Assets {
		kubelet := path.Base(a.Object) == "kubelet"
		if n.Has(a.Object) || !versioned && strings.HasPrefix(a.Object, "kubernetes/") { // user-data chooses the version
			continue
		}
		n.report(config.Problem{File: n.Place(a.Object), Message: "is missing", Remedy: "run `" + human.Command("mirror", n.Name) + "`, or add it"}, !kubelet)
	}
}

// inspect checks a plan that a node would accept.
func (n nodeCheck) inspect(c *config.Config, p *plan.Plan) {
	for _, mistake := range lint.Plan(c, p) {
		n.report(n.at(mistake), false)
	}
	for _, text := range p.Warnings {
		if strings.HasPrefix(text, plan.NoManifest) {
			continue
		}
		warning := n.locate(text)
		warning.Warning = !isUnknownFlag(c, warning)
		n.report(warning, false)
	}

	for _, f := range p.Files {
		names := plan.Placeholders(f.Content)
		if len(names) > 0 && !strings.HasPrefix(f.Path, "/etc/systemd/") { // %% is systemd's escape for %
			name := slices.Min(slices.Collect(maps.Keys(names)))
			warning := n.locate(f.Path + ": %%" + name + "%% stays as it is: write {{ .Env." + name + " }} in a template, or set `syntax: percent` in role.yaml")
			warning.Warning = true
			n.report(warning, false)
		}
	}

	refs, _ := imageref.OfPlan(p, c.Containerd.SandboxImage) // the plan has parsed its static pods
	n.images[n.kind.Arch] = append(n.images[n.kind.Arch], refs...)
}

// isUnknownFlag reports whether a plan's warning is about a flag that stops its component. Only a custom image can have such a flag.
func isUnknownFlag(c *config.Config, p config.Problem) bool {
	k := c.Kubernetes
	custom := k.APIServer.Image + k.ControllerManager.Image + k.Scheduler.Image + k.Proxy.Image
	return custom == "" && strings.HasPrefix(p.Message, "no component of Kubernetes")
}

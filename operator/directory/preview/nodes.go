package preview

import (
	"cmp"
	"fmt"
	"path"
	"slices"
	"strings"

	"rekindle/agent/node"
	"rekindle/agent/plan"
	"rekindle/internal/human"
	"rekindle/operator/directory"
)

// Effect is what the nodes of one kind do.
type Effect struct {
	Role string `json:"role"`
	Pool string `json:"pool,omitempty"`
	Arch string `json:"arch,omitempty"` // if it differs from the first architecture
	// Drains is set if each node's pods are evicted first.
	Drains   bool     `json:"drains"`
	Restarts []string `json:"restarts,omitempty"` // units and static pods
	Stops    []string `json:"stops,omitempty"`    // those that the next plan lacks
	Paths    []string `json:"changes,omitempty"`  // what changes, if nothing restarts
}

func (e Effect) String() string {
	return e.Role + human.When(e.Pool != "", " in pool "+e.Pool) + human.When(e.Arch != "", " on "+e.Arch) + ": " + e.what()
}

// what says what the nodes do, or returns "".
func (e Effect) what() string {
	switch {
	case len(e.Restarts)+len(e.Stops) > 0:
		return human.When(e.Drains, "drains each node, and ") + human.Join("; ",
			human.When(len(e.Restarts) > 0, "restarts "+strings.Join(e.Restarts, ", ")), human.When(len(e.Stops) > 0, "stops "+strings.Join(e.Stops, ", ")))
	case len(e.Paths) > 0:
		return "restarts nothing; changes " + human.Shorten(strings.Join(e.Paths, ", "), 200, "...")
	}
	return ""
}

// nodes says what each role restarts. A pool has an entry of its own if it differs from its role, and has had nodes.
func nodes(was, next directory.Content) (all []Effect) {
	if len(was.Digests) == 0 {
		return nil // no node runs yet
	}

	kinds, _ := next.Kinds(next.Arches()) // a check has reported the error
	effects := map[directory.Kind]string{}
	hasRole := map[string]bool{}
	for _, k := range kinds {
		if _, known := hasRole[k.Role]; !known {
			hasRole[k.Role] = was.HasRole(k.Role) || was.RolesInUse == nil && next.HasRole(k.Role)
		}
		if !hasRole[k.Role] || !was.HasNodes(k) {
			continue
		}
		old, now, planned := plans(was, next, k)
		if !planned {
			continue
		}

		e := effect(old, now)
		e.Role, e.Pool, e.Arch = k.Role, k.Pool, human.When(k.Arch != kinds[0].Arch, k.Arch)
		e.Drains = slices.Contains(e.Restarts, "kubelet.service") && changesMinor(was, next, k)
		effects[k] = e.what()
		samePool := k.Pool != "" && effects[k] == effects[directory.Kind{Role: k.Role, Arch: k.Arch}]
		sameArch := e.Arch != "" && effects[k] == effects[directory.Kind{Role: k.Role, Pool: k.Pool, Arch: kinds[0].Arch}]
		if effects[k] != "" && !samePool && !sameArch {
			all = append(all, e)
		}
	}
	return all
}

// plans returns a node's two plans. If one side lacks its programs, both go by the programs' names.
func plans(was, next directory.Content, k directory.Kind) (old, now *plan.Plan, ok bool) {
	for _, planOf := range []func(directory.Content, directory.Kind) (*plan.Plan, error){
		directory.Content.Plan, directory.Content.PlanWithoutPrograms,
	} {
		old, errBefore := planOf(was, k)
		now, errAfter := planOf(next, k)
		if errBefore == nil && errAfter == nil {
			return old, now, true
		}
	}
	return nil, nil, false
}

// changesMinor reports whether a node's kubelet gets another minor version, as rollout.Coordinator.NeedsDrain does.
func changesMinor(was, next directory.Content, k directory.Kind) bool {
	old, now := was.VersionOf(k), next.VersionOf(k)
	return directory.IsLaterMinor(old, now) || directory.IsLaterMinor(now, old)
}

// effect says what a node does to get from one plan to the next.
func effect(old, now *plan.Plan) Effect {
	changed := differing(outputs(old), outputs(now))
	uses := func(inputs []string) bool {
		return slices.ContainsFunc(inputs, func(input string) bool { _, found := slices.BinarySearch(changed, input); return found })
	}

	var restarts []string
	for _, u := range slices.Concat(old.Units, now.Units) {
		if uses(append(slices.Clip(u.Inputs), u.Name)) {
			restarts = append(restarts, u.Name)
		}
	}
	for _, f := range slices.Concat(old.Files, now.Files) {
		if path.Dir(f.Path) == "/etc/kubernetes/manifests" && uses(append(slices.Clip(f.Inputs), f.Path)) {
			restarts = append(restarts, strings.TrimSuffix(path.Base(f.Path), ".yaml"))
		}
	}
	if _, serves := node.OwnServer(now); serves && slices.ContainsFunc(restarts, stepsAside) {
		restarts = append(restarts, "kube-apiserver", "kube-controller-manager", "kube-scheduler")
	}
	if slices.ContainsFunc(changed, definesAgent) {
		restarts = append(restarts, plan.AgentUnit)
	}

	if len(restarts) == 0 {
		return Effect{Paths: changed}
	}
	slices.Sort(restarts)
	return sortOut(slices.Compact(restarts), outputs(now))
}

// definesAgent reports whether systemd starts the agent with a file, on a usual image. A node asks systemd itself.
func definesAgent(name string) bool {
	const units = "/etc/systemd/system/"
	dropInDirs := []string{units + plan.AgentUnit + ".d", units + "service.d"}
	return name == node.ConfigDir+"/agent.env" || name == units+plan.AgentUnit || slices.Contains(dropInDirs, path.Dir(name))
}

// sortOut tells the units and pods that restart from those that a plan's outputs lack.
func sortOut(names []string, planned map[string]string) (e Effect) {
	for _, name := range names {
		_, isUnit := planned[name]
		_, isPod := planned["/etc/kubernetes/manifests/"+name+".yaml"]
		if isUnit || isPod || name == plan.AgentUnit {
			e.Restarts = append(e.Restarts, name)
		} else {
			e.Stops = append(e.Stops, name)
		}
	}
	return e
}

// outputs describes what a plan puts at each path, and the state of each unit.
func outputs(p *plan.Plan) map[string]string {
	all := map[string]string{}
	for _, f := range p.Files {
		all[f.Path] = fmt.Sprint(f.Mode, f.From, f.KMS, f.Content)
	}
	for _, a := range p.Assets {
		all[a.Path] += cmp.Or(a.SHA256, a.Object)
	}
	for _, c := range p.Certs {
		all[c.Path] = fmt.Sprint(c)
	}
	for _, u := range p.Units {
		all[u.Name] = u.State
	}
	return all
}

// stepsAside reports whether a master stops its control plane for the restart of a unit or pod.
func stepsAside(name string) bool {
	return slices.Contains([]string{"etcd-main", "etcd-events", "kube-apiserver"}, strings.TrimSuffix(name, ".service"))
}

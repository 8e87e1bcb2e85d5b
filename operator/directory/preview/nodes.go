package preview

import (
	"fmt"
	"path"
	"slices"
	"strings"

	"rekindle/agent/node"
	"rekindle/agent/plan"
	"rekindle/internal/human"
	"rekindle/operator/directory"
)

// nodes says what each role restarts. A pool has a line of its own if it differs from its role.
func nodes(was, next directory.Content) (lines []string) {
	if len(was.Digests) == 0 {
		return nil // no node runs yet
	}

	kinds, _ := next.Kinds(next.Arches()) // a check has reported the error
	effects := map[directory.Kind]string{}
	for _, k := range kinds {
		old, errOld := was.Plan(k)
		now, errNow := next.Plan(k)
		if errOld != nil || errNow != nil {
			continue
		}

		effects[k] = effect(old, now)
		samePool := k.Pool != "" && effects[k] == effects[directory.Kind{Role: k.Role, Arch: k.Arch}]
		sameArch := k.Arch != kinds[0].Arch && effects[k] == effects[directory.Kind{Role: k.Role, Pool: k.Pool, Arch: kinds[0].Arch}]
		if effects[k] != "" && !samePool && !sameArch {
			who := k.Role + human.When(k.Pool != "", " in pool "+k.Pool) + human.When(k.Arch != kinds[0].Arch, " on "+k.Arch)
			lines = append(lines, who+": "+effects[k])
		}
	}
	return lines
}

// effect says what a node does to get from one plan to the next, or returns "".
func effect(old, now *plan.Plan) string {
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
	slices.Sort(restarts)

	switch {
	case len(restarts) > 0:
		return "restarts " + strings.Join(slices.Compact(restarts), ", ")
	case len(changed) > 0:
		return "restarts nothing; changes " + human.Shorten(strings.Join(changed, ", "), 200, "...")
	}
	return ""
}

// outputs describes what a plan puts at each path, and the state of each unit.
func outputs(p *plan.Plan) map[string]string {
	all := map[string]string{}
	for _, f := range p.Files {
		all[f.Path] = fmt.Sprint(f.Mode, f.From, f.KMS, f.Content)
	}
	for _, a := range p.Assets {
		all[a.Path] += a.SHA256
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

package preview

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"rekindle/agent/config"
	"rekindle/agent/health/bulletin"
	"rekindle/agent/rollout/downgrade"
	"rekindle/agent/versions"
	"rekindle/internal/human"
	"rekindle/operator/directory"
	"rekindle/operator/directory/lint"
)

func mastersSettings(c directory.Content) config.Kubernetes {
	return c.Config("master", "").Readable.Kubernetes
}

// mastersPlan returns the plan of a content's masters. Its Plan is nil if there is none, which a check reports.
func mastersPlan(c directory.Content) downgrade.Master {
	p, _ := c.PlanWithoutPrograms(directory.Kind{Role: "master", Arch: c.Arches()[0]})
	return downgrade.Master{Version: mastersSettings(c).Version, Plan: p}
}

// obstacles returns the settings that would keep a content's masters from going back.
func obstacles(c directory.Content) []string {
	master := mastersPlan(c)
	if master.Plan == nil {
		return nil
	}
	return master.Obstacles()
}

// CheckSettings returns an error if a master or a minion would not start with a content's settings.
func CheckSettings(c directory.Content) error {
	var errs []error
	for _, role := range []string{"master", "minion"} {
		k := directory.Kind{Role: role, Arch: c.Arches()[0]}
		in, errInput := c.Input(k)
		p, errPlan := c.PlanWithoutPrograms(k)
		if cmp.Or(errInput, errPlan) == nil { // user-data may complete the settings
			errs = append(errs, lint.Plan(&in.Config, p).Err())
		}
	}
	return cmp.Or(errs...)
}

// mastersVersion returns the Kubernetes version that the masters run. If that is unknown, the newest publication stands in.
func (s Store) mastersVersion() string {
	return cmp.Or(s.Running.KubernetesVersion(), mastersSettings(s.Newest).Version)
}

// Upgrades reports whether next gives the masters the next minor version of Kubernetes.
func (s Store) Upgrades(next directory.Content) bool {
	return config.MinorOf(mastersSettings(next).Version) == config.MinorOf(s.mastersVersion())+1
}

// Downgrades reports whether next has an earlier minor version of Kubernetes than all masters. If the record of the cluster cannot be
// read, that counts only after a publication that has the masters ahead.
func (s Store) Downgrades(next directory.Content) bool {
	wanted, newest := mastersSettings(next).Version, mastersSettings(s.Newest)
	if len(s.Running.Servers) == 0 {
		return directory.IsLaterMinor(newest.Version, wanted) && !directory.IsLaterMinor(newest.OnNodes().Version, wanted)
	}
	return s.Running.Downgrades(wanted)
}

// againstDowngrade names what the masters would refuse in a downgrade that their record allows.
func (s Store) againstDowngrade(next directory.Content) (all []string) {
	wanted := mastersSettings(next).Version
	if !s.Downgrades(next) || !s.Running.AreAheadOf(wanted) {
		return nil
	}

	if directory.IsLaterMinor(mastersSettings(s.Newest).Version, wanted) {
		all = obstacles(s.Newest)
	}
	for _, g := range s.nodeGroups() {
		if directory.IsLaterMinor(g.Kubelet, wanted) {
			all = append(all, describe(g)+": wait until all nodes have gone back, or terminate these")
		}
	}
	for i, why := range all {
		all[i] = "the masters cannot go back to Kubernetes " + wanted + ": " + why
	}
	return all
}

// nodeGroups returns the Nodes other than masters, as they were last counted, or nil.
func (s Store) nodeGroups() []bulletin.Group {
	var newest bulletin.Bulletin
	masters := map[string]bool{}
	for _, posted := range s.Servers {
		if posted.API != "" && posted.Status != nil {
			masters[posted.Status.Identity.Role] = true
		}
		if posted.NodeCounts != nil && posted.NodeCounts.Kubernetes && posted.Written.After(newest.Written) {
			newest = posted
		}
	}
	if newest.NodeCounts == nil {
		return nil
	}
	return slices.DeleteFunc(append([]bulletin.Group{}, newest.NodeCounts.Groups...), func(g bulletin.Group) bool { return masters[g.Role] })
}

func describe(g bulletin.Group) string {
	names := human.When(len(g.Names) > 0, " ("+strings.Join(g.Names, ", ")+")")
	return fmt.Sprintf("kubelet %s runs on %s of role %s%s", g.Kubelet, human.Count(g.Count, "node", "nodes"), g.Role, names)
}

// Forecast says what an upgrade to next means for the kubelets, and whether there will be a way back.
func (s Store) Forecast(next directory.Content) (lines []string) {
	wanted, groups := mastersSettings(next).Version, s.nodeGroups()
	if groups == nil {
		lines = append(lines, "! cannot tell whether a kubelet is too old: no report of a master lists the nodes, or none can be read; see `rekindle status STORE`")
	}
	for _, g := range groups {
		if minor := config.MinorOf(g.Kubelet); minor != 0 && minor < config.MinorOf(wanted)-versions.MaxSkew {
			lines = append(lines, "! "+describe(g)+", and is too old for Kubernetes "+wanted+": upgrade or terminate these first")
		}
	}

	lines = append(lines, s.wayBack(next))
	if support := config.Support(wanted, time.Now()); support != "" {
		lines = append(lines, support)
	}
	return lines
}

// lastWithoutDowngrades is the last release whose masters drop versions.Record.ReadableFrom.
const lastWithoutDowngrades = "0.2.0"

// wayBack says whether the masters can return from next with their data.
func (s Store) wayBack(next directory.Content) string {
	from, master := config.MinorOf(s.mastersVersion()), mastersPlan(next)
	none := fmt.Sprintf("! there will be no way back to 1.%d that keeps the writes: ", from)
	for _, instance := range slices.Sorted(maps.Keys(s.Servers)) {
		if status := s.Servers[instance].Status; status != nil && status.Agent.Version == lastWithoutDowngrades {
			return none + instance + " runs rekindle " + status.Agent.Version + ", so upgrade the agents first"
		}
	}

	switch {
	case master.Plan == nil:
		return "! cannot tell whether there will be a way back: correct the errors of `rekindle check` first"
	case s.Running.ReadableAfter(master.Version, strings.Join(master.Plan.APIServerFlag(versions.MinCompatibility), ",")) > from:
		return none + versions.MinCompatibility + " makes the data unreadable for that version, so leave that flag out"
	case len(master.Obstacles()) > 0:
		return none + master.Obstacles()[0]
	}
	return fmt.Sprintf("there will be a way back to 1.%d that keeps the writes, without a time limit", from)
}

package storecheck

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"rekindle/agent/assets"
	"rekindle/agent/rollout/record"
)

// The reasons for which a new node may need a publication.
const (
	stable   = "stable"
	fallback = "fallback"
	inUse    = "running" // a master runs it, so its successor may need its versions
	newest   = "newest"
)

// Need is a publication that new nodes may boot.
type Need struct {
	ID  string
	Why string // the first reason that applies
	// Kinds may boot it. An empty role or architecture stands for any.
	Kinds []record.Kind
}

// Needs returns the publications that new nodes may boot, the stable ones first. latest may be zero.
func Needs(r record.Record, latest assets.Publication) (all []Need) {
	add := func(id, why string, k record.Kind) {
		at := slices.IndexFunc(all, func(n Need) bool { return n.ID == id })
		if at >= 0 {
			all[at].Kinds = append(all[at].Kinds, k)
		} else if id != "" {
			all = append(all, Need{ID: id, Why: why, Kinds: []record.Kind{k}})
		}
	}

	kinds := kindEntries(r)
	for _, s := range kinds {
		add(cmp.Or(r.Find(s.Stable).ID, r.Find(r.Roles[s.Role].Stable).ID, r.LastHealthy()), stable, s.Kind)
	}
	for _, s := range kinds {
		add(r.Find(s.Booted).ID, fallback, s.Kind)
		for _, former := range s.Former {
			add(r.Find(former.Publication).ID, fallback, s.Kind)
		}
		for _, instance := range slices.Sorted(maps.Keys(r.Servers)) {
			if server := r.Servers[instance]; server.Role == s.Role {
				add(r.Find(server.Runs).ID, inUse, s.Kind)
			}
		}
	}
	if len(r.Refusals(latest.Short())) == 0 {
		for _, s := range kinds {
			add(latest.ID, newest, s.Kind)
		}
	}
	return all
}

// kindEntries returns the record's entries for the kinds. An old store's record has only roles, or nothing.
func kindEntries(r record.Record) (all []record.KindEntry) {
	for _, name := range slices.Sorted(maps.Keys(r.Kinds)) {
		all = append(all, r.Kinds[name])
	}
	for _, name := range slices.Sorted(maps.Keys(r.Roles)) {
		if !slices.ContainsFunc(all, func(s record.KindEntry) bool { return s.Role == name }) {
			role := r.Roles[name]
			all = append(all, record.KindEntry{Kind: record.Kind{Role: name}, Stable: role.Stable, Booted: role.Booted})
		}
	}
	if len(all) == 0 {
		return []record.KindEntry{{}}
	}
	return all
}

// mayRead reports whether a node of one kind may need a published file. User-data can choose versions and
// add assets, so only another architecture's programs, and add-ons on minions, are ruled out.
func mayRead(k record.Kind, path string) bool {
	if strings.HasPrefix(path, "addons/") {
		return k.Role != "minion"
	}
	other, known := map[string]string{"amd64": "arm64", "arm64": "amd64"}[k.Arch]
	return !known || !strings.Contains(path, "/linux/"+other+"/")
}

// lacksKubelet reports whether a publication has kubelets, but none that a kind can run.
func lacksKubelet(k record.Kind, objects []assets.Object) bool {
	kubelets := slices.DeleteFunc(slices.Clone(objects), func(o assets.Object) bool {
		return !strings.HasPrefix(o.Path, "kubernetes/") || !strings.HasSuffix(o.Path, "/kubelet")
	})
	runsOne := k.Role == "master" || k.Role == "minion"
	fits := slices.ContainsFunc(kubelets, func(o assets.Object) bool { return mayRead(k, o.Path) })
	return runsOne && len(kubelets) > 0 && !fits
}

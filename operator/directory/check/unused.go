package check

import (
	"fmt"
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"

	"rekindle/agent/config"
	"rekindle/agent/controlplane/addons"
	"rekindle/agent/images/catalog"
	"rekindle/agent/plan"
	"rekindle/operator/directory"
	"rekindle/roles"
)

// maxUnused is how many unused files of one top directory are named. The rest is counted.
const maxUnused = 20

var (
	// notes matches the names of files for people.
	notes    = regexp.MustCompile(`(?i)^(readme|license|notice)(\.(md|txt))?$`)
	roleFile = regexp.MustCompile(`^roles/[^/]+/(role\.yaml$|rootfs/|partials/[^/]+\.tmpl$)`)
	action   = regexp.MustCompile(`\{\{.*?\}\}`)
)

// noteUses records the files that a plan takes from the directory, and warns of those that it only seems to take.
func (n nodeCheck) noteUses(p *plan.Plan) {
	for _, a := range p.Assets {
		n.used[a.Object] = true
		if n.settings.Config.FIPS {
			n.inFIPSMode[a.Object] = true
		}
	}
	for _, f := range p.Files {
		key, inStore := strings.CutPrefix(string(f.From), "s3:")
		if !inStore || !n.Has(key) {
			continue
		}
		n.used[key] = true
		n.report(config.Problem{File: n.Place(key), Warning: true,
			Message: fmt.Sprintf("does not reach the nodes: `from: %s` reads that key of the store, which publish does not write", f.From),
			Remedy:  "move it to roles/ROLE/rootfs" + f.Path + "; upload a secret yourself, and keep it out of this directory"}, false)
	}
}

// unusedFiles warns of the files that are published although no node of any role, version or architecture takes them.
func (c *checker) unusedFiles() {
	c.unusedPartials()

	patterns, count := c.assetPatterns(), map[string]int{}
	for _, name := range slices.Sorted(maps.Keys(c.Digests)) {
		if c.isUsed(name, patterns) || notes.MatchString(path.Base(name)) {
			continue
		}
		top, _, _ := strings.Cut(name, "/")
		if count[top]++; count[top] <= maxUnused {
			c.add(Finding{Problem: config.Problem{File: c.Place(name), Message: "is used by nothing, but every node can read it", Warning: true,
				Remedy: "manifests belong in addons/, a node's files in roles/ROLE/rootfs/, and the rest in a hidden directory"}})
		}
	}

	for top, n := range count {
		if n > maxUnused {
			c.add(Finding{Problem: config.Problem{File: c.Place(top), Message: fmt.Sprintf("has %d files that nothing uses", n), Warning: true}})
		}
	}
}

func (c *checker) isUsed(name string, patterns []string) bool {
	if name == directory.ClusterFile || strings.HasPrefix(name, addons.StoreDir+"/") || strings.HasPrefix(name, directory.ChartsDir) ||
		roleFile.MatchString(name) {
		return true
	}
	return c.used[name] || strings.HasPrefix(name, catalog.Dir+"/") || slices.ContainsFunc(patterns, func(pattern string) bool {
		matches, _ := path.Match(pattern, name)
		return matches
	})
}

// assetPatterns returns globs for the assets of all roles. User-data may choose their versions and conditions. nodes reports a broken
// role; here it counts as the built-in one of its name, if there is one.
func (c *checker) assetPatterns() (all []string) {
	names, err := roles.List(roles.Builtin(), c.Roles)
	if err != nil {
		names, _ = roles.List(roles.Builtin(), nil) // these are embedded
	}

	for _, name := range names {
		role, err := c.Role(name)
		if err != nil {
			role, err = roles.Load(roles.Builtin(), nil, name)
		}
		if err != nil {
			continue
		}
		for _, arch := range directory.Architectures {
			known := strings.NewReplacer("{{ .Role }}", name, "{{ .Machine.Arch }}", arch)
			for _, a := range role.Assets {
				all = append(all, action.ReplaceAllString(known.Replace(a.Object), "*"))
			}
		}
	}
	slices.Sort(all)
	return slices.Compact(all)
}

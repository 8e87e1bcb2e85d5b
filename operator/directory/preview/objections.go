package preview

import (
	"fmt"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"

	"rekindle/agent/controlplane/addons"
	"rekindle/agent/health/bulletin"
	"rekindle/agent/status/reasons"
	"rekindle/agent/versions"
	"rekindle/operator/directory"
)

// Store is what is known about the store that a directory is to be published to.
type Store struct {
	Name    string
	Newest  directory.Content // empty without a publication
	Cluster string            // the name in its authorities, or ""
	// Roles have nodes, as far as the masters have recorded that. Nil stands for master and minion.
	Roles []string

	Running versions.Record // empty if no cluster is known to run
	Held    versions.Held
	Servers map[string]bulletin.Bulletin // by instance
	assumed bool                         // there is no store, so the masters count as being of this release
}

// Objections returns the signs that next is another cluster's directory, lacks what this cluster runs, or changes what its pods hold.
func (s Store) Objections(next directory.Content) (all []string) {
	was, now := s.Newest.Config("", "").Readable, next.Config("", "").Readable
	own := was.Cluster
	if s.Cluster != "" {
		own = s.Cluster
	}
	if own != "" && now.Cluster != "" && now.Cluster != own {
		all = append(all, fmt.Sprintf("it describes the cluster %s, but the store belongs to %s", now.Cluster, own))
	}

	// A directory may also be published to its store's mirrors.
	named := func(store string) string { return strings.TrimRight(store, "/") }
	if was.Store != "" && now.Store != "" && !slices.Contains([]string{named(was.Store), named(s.Name)}, named(now.Store)) {
		all = append(all, fmt.Sprintf("it names the store %s, but the newest publication names %s", now.Store, was.Store))
	}

	if s.Newest.Has(directory.ClusterFile) && !next.Has(directory.ClusterFile) {
		return append(all, "it has no cluster.yaml, but the newest publication has one")
	}
	if s.Newest.HasSettings() && !next.HasSettings() {
		return append(all, "its cluster.yaml is empty, but that of the newest publication is not")
	}
	return slices.Concat(all, s.lostDirectories(next), s.lostValues(next), s.lostNodes(next), s.againstPods(next), s.againstDowngrade(next))
}

// IsForeign reports whether next would be the first publication in a store that is neither its own nor one of its mirrors.
func (s Store) IsForeign(next directory.Content) bool {
	settings := next.Config("", "").Readable
	isThis := func(store string) bool { return strings.TrimRight(store, "/") == strings.TrimRight(s.Name, "/") }
	return len(s.Newest.Digests) == 0 && settings.Store != "" && !isThis(settings.Store) && !slices.ContainsFunc(settings.Mirrors, isThis)
}

// lostDirectories names the add-ons and roles that have lost their files, but still exist. A submodule looks so before it is checked out.
func (s Store) lostDirectories(next directory.Content) (all []string) {
	had := map[string]bool{}
	for file := range s.Newest.Digests {
		if path.Base(file) == addons.Rendered && !next.Has(file) && exists(next.Place(path.Dir(file))) {
			all = append(all, path.Dir(file)+"/ has no chart or kustomization any more; to remove its objects, delete the directory")
			continue
		}
		for dir := path.Dir(file); dir != "." && !next.Has(file); dir = path.Dir(dir) {
			had[dir] = true
		}
	}

	for dir := range had {
		if !mayBeShared.MatchString(dir) {
			continue
		}
		if entries, _ := os.ReadDir(next.Place(dir)); len(entries) == 0 && exists(next.Place(dir)) {
			all = append(all, dir+"/ has lost all its files: fetch its submodule, or restore its link; to remove its files, delete it")
		}
	}
	slices.Sort(all)
	return all
}

// mayBeShared matches the directories that repositories share by links and submodules.
var mayBeShared = regexp.MustCompile(`^addons/|^roles(/[^/]+(/rootfs)?)?$`)

func exists(name string) bool {
	_, err := os.Lstat(name)
	return err == nil
}

// lostNodes names the kinds of nodes that can boot from the newest publication, but not from next.
func (s Store) lostNodes(next directory.Content) (all []string) {
	running := s.Roles
	if running == nil {
		running = []string{"master", "minion"}
	}

	for _, role := range running {
		for _, arch := range s.Newest.Arches() {
			k := directory.Kind{Role: role, Arch: arch}
			if _, err := s.Newest.Plan(k); err != nil || len(s.Newest.Below("kubernetes")) == 0 {
				continue
			}
			if _, err := next.Plan(k); err != nil {
				all = append(all, fmt.Sprintf("role %s on %s can boot from the newest publication, but not from it: %s", role, arch, reasons.Message(err)))
			}
		}
	}
	return all
}

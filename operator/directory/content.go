package directory

import (
	"context"
	"crypto/sha256"
	"fmt"
	"io/fs"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"rekindle/agent/assets"
	"rekindle/agent/config"
	"rekindle/agent/controlplane/addons"
	"rekindle/agent/controlplane/addons/objects"
	"rekindle/agent/facts"
	"rekindle/agent/plan"
	"rekindle/roles"
)

// The parts of a directory besides addons/ and the programs.
const (
	ClusterFile = "cluster.yaml"
	RolesDir    = "roles"
)

// Architectures are those that nodes can have.
var Architectures = []string{"amd64", "arm64"}

// UserData overrides cluster.yaml.
type UserData struct {
	Overrides []config.Layer // on all nodes
	Groups    []Group
}

// Content is the files of a directory, or of a publication in a store.
type Content struct {
	Name     string            // precedes the paths in messages
	Digests  map[string]string // SHA-256 by path; "" until the file is hashed
	Roles    fs.FS             // nil without an overlay
	ReadFile func(path string) ([]byte, error)
	UserData
	// RolesInUse are the roles that have nodes, if the masters have recorded that.
	RolesInUse []string
	// Facts describes the node to plan for. The default is an example node in the configuration's region.
	Facts *facts.Facts

	clusterFile func() (map[string]config.Layer, error) // by pool
	memo        *sync.Map
}

func newContent(name string, readFile func(path string) ([]byte, error)) Content {
	c := Content{Name: name, Digests: map[string]string{}, ReadFile: readFile, memo: new(sync.Map)}
	c.clusterFile = sync.OnceValues(func() (map[string]config.Layer, error) {
		data, err := readFile(ClusterFile)
		return config.ByPool(config.Layer{Name: c.Place(ClusterFile), Data: data}), err
	})
	return c
}

// Published returns the content of an open store. It fetches files when they are read, until ctx ends.
func Published(ctx context.Context, store *assets.Store) (Content, error) {
	c := newContent("", func(path string) ([]byte, error) { return store.Read(ctx, path) })
	c.Roles = store.FS(RolesDir)
	return c.With(store.Manifest()), store.Prefetch(ctx, RolesDir)
}

// With returns the content with a manifest's files and digests.
func (c Content) With(m *assets.Manifest) Content {
	c.Digests = map[string]string{}
	for _, o := range m.Objects {
		c.Digests[o.Path] = o.SHA256
	}
	return c
}

// WithClusterFile returns the content with another cluster.yaml.
func (c Content) WithClusterFile(data []byte) Content {
	edited := newContent(c.Name, func(path string) ([]byte, error) {
		if path == ClusterFile {
			return data, nil
		}
		return c.ReadFile(path)
	})
	edited.Digests, edited.Roles, edited.UserData = maps.Clone(c.Digests), c.Roles, c.UserData
	edited.Digests[ClusterFile] = fmt.Sprintf("%x", sha256.Sum256(data))
	return edited
}

// Has reports whether there is a file at path.
func (c Content) Has(path string) bool {
	_, ok := c.Digests[path]
	return ok
}

// Below returns the sorted paths of the files below a directory.
func (c Content) Below(dir string) []string {
	paths := slices.DeleteFunc(slices.Collect(maps.Keys(c.Digests)), func(path string) bool { return !isBelow(path, dir) })
	slices.Sort(paths)
	return paths
}

func isBelow(path, dir string) bool {
	return len(path) > len(dir) && path[len(dir)] == '/' && path[:len(dir)] == dir
}

// Place returns a file's name in messages.
func (c Content) Place(path string) string { return filepath.Join(c.Name, filepath.FromSlash(path)) }

// layers returns cluster.yaml as nodes read it, the user-data, and the choice of a pool.
func (c Content) layers(role, pool string) (all []config.Layer, problems config.Problems) {
	if c.Has(ClusterFile) {
		byPool, err := c.clusterFile()
		if err != nil {
			problems = append(problems, config.Problem{File: c.Place(ClusterFile), Message: err.Error()})
		}
		layer, known := byPool[pool]
		if !known {
			layer = byPool[""]
		}
		all = append(all, layer)
	}
	own, isGroup := c.group(role, pool)
	all = slices.Concat(all, c.Overrides, own)
	if pool != "" && !isGroup {
		all = append(all, config.Layer{Name: "--pool", Data: fmt.Appendf(nil, "pool: %q", pool)})
	}
	return all, problems
}

// Config returns the configuration of a role and a pool. Either may be "". The caller must not change it.
func (c Content) Config(role, pool string) config.Result {
	r, _ := remember(c.memo, c.configKey(role, pool), func() (config.Result, error) {
		layers, problems := c.layers(role, pool)
		r := config.ResolveFor(role, layers...)
		if len(problems) > 0 {
			r.Config, r.Problems = nil, problems
		}
		return r, nil
	})
	return r
}

// HasSettings reports whether there is a cluster.yaml with more than comments.
func (c Content) HasSettings() bool {
	c.UserData = UserData{}
	r := c.Config("", "")
	return len(r.Sources)+len(r.Problems)+len(r.Sections.Roles)+len(r.Sections.Pools) > 0
}

// Kind is a kind of node. All nodes of one kind have the same plan, apart from their facts.
type Kind struct{ Role, Pool, Arch string }

// Kinds returns every combination of a role, a pool or none, and one of the architectures. It includes the groups.
func (c Content) Kinds(arches []string) (all []Kind, err error) {
	names, err := roles.List(roles.Builtin(), c.Roles)
	pools := append([]string{""}, c.Config("", "").Sections.Pools...)
	for _, role := range names {
		for _, pool := range pools {
			for _, arch := range arches {
				all = append(all, Kind{Role: role, Pool: pool, Arch: arch})
			}
		}
	}

	for _, g := range c.Groups {
		for _, arch := range arches {
			if k := (Kind{Role: g.Role, Pool: g.Pool, Arch: arch}); !slices.Contains(all, k) {
				all = append(all, k)
			}
		}
	}
	return all, err
}

// Arches returns the architectures for which there is a kubelet, or else amd64.
func (c Content) Arches() []string {
	programs := c.Below("kubernetes")
	found := slices.DeleteFunc(slices.Clone(Architectures), func(arch string) bool {
		return !slices.ContainsFunc(programs, func(path string) bool { return strings.HasSuffix(path, "/linux/"+arch+"/kubelet") })
	})
	if len(found) == 0 {
		return Architectures[:1]
	}
	return found
}

// Addons returns the paths of the files that masters apply, in their order.
func (c Content) Addons() []string {
	return slices.DeleteFunc(c.Below(addons.StoreDir), func(path string) bool { return !objects.IsManifest(path) })
}

// AddonReader returns a function that reads an add-on's text as a master renders it. The function is for one goroutine.
func (c Content) AddonReader(arch string) func(path string) (string, error) {
	in, errInput := c.Input(Kind{Role: "master", Arch: arch})
	render := func(path, text string) (string, error) {
		if strings.HasSuffix(path, ".tmpl") {
			return "", fmt.Errorf("%s: cannot be rendered until the masters' configuration and role are correct", path)
		}
		return text, nil
	}
	if errInput == nil {
		render = plan.NewAddons(in).Render
	}

	return func(path string) (string, error) {
		data, err := c.ReadFile(path)
		switch {
		case err != nil:
			return "", fmt.Errorf("%s: %w", c.Place(path), err)
		case len(data) > objects.MaxFile:
			return "", fmt.Errorf("%s: larger than %d MiB: split it", c.Place(path), objects.MaxFile>>20)
		}
		return render(c.Place(path), string(data))
	}
}

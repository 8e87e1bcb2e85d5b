package config

import (
	"cmp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"
)

// Layer is one source of configuration: a YAML document.
type Layer struct {
	// Name identifies the layer in messages: "user-data", "/etc/rekindle/10-x.yaml", "store cluster.yaml".
	Name string
	Data []byte
	// OfImage marks a file of the AMI. No publication can change it, so later layers replace its lists, and do not add to them.
	OfImage bool

	file  string     // the file that positions refer to, if not Name
	skip  int        // lines of file before Data
	root  *yaml.Node // parsed already: KEY=VALUE lines, or by ByPool or Include
	lines *source    // of root, after ByPool or Include

	problems Problems // that Include has found
}

// origin is where a value was set.
type origin struct {
	source             *source
	line, column       int // in the layer's text
	keyLine, keyColumn int
	null               bool // explicitly reset to the default
}

// Result is the outcome of merging layers.
type Result struct {
	// Config is nil when Problems contains an error.
	Config   *Config
	Problems Problems
	// Readable holds whatever could be decoded despite errors. It must not be used to configure a node.
	Readable *Config
	// Sources names the layers that set at least one value, lowest first.
	Sources []string
	// Sections names all sections, whether or not they apply.
	Sections Sections

	origins map[string]origin
}

// Load merges the layers over the defaults, in order, and validates the result. Mappings merge by key, the summedLists add up, other
// values replace, and null resets to the default. The Config is nil if any problem is an error.
//
// Fields that another source may still provide (cluster, role, store, version) may be unset: see Complete.
func Load(layers ...Layer) (*Config, Problems) {
	r := Resolve(layers...)
	return r.Config, r.Problems
}

// Resolve is like Load, but also reports which layers set values.
func Resolve(layers ...Layer) Result { return ResolveFor("", layers...) }

// ResolveFor is like Resolve for a node of the given role, or of the role that the layers name if it is "". In each layer, the role's
// section overrides the rest, and the pool's section overrides both.
func ResolveFor(role string, layers ...Layer) Result {
	r := merge(layers, selection{})
	wanted := selection{role: cmp.Or(role, r.Readable.Role), pool: r.Readable.Pool}
	hasPool := slices.Contains(r.Sections.Pools, wanted.pool)
	if hasPool || slices.Contains(r.Sections.Roles, wanted.role) {
		r = merge(layers, wanted)
	}

	if wanted.pool != "" && !hasPool && len(r.Sections.Pools) > 0 {
		r.Problems = append(r.Problems, r.At("pool", Problem{Message: "pools has no section " + quote(wanted.pool),
			Remedy: "the pools are " + strings.Join(r.Sections.Pools, ", "), Warning: true}))
	}
	return r
}

// Fields returns the fields that the layers set, as Paths names them.
func (r Result) Fields() []string {
	var set []string
	for path := range r.origins {
		set = append(set, listIndex.compiled().ReplaceAllString(path, "[]"))
	}

	return slices.DeleteFunc(Paths(), func(field string) bool {
		parent, _, _ := strings.Cut(field, ".*") // the keys of a mapping are the user's
		return !slices.Contains(set, parent)
	})
}

var listIndex = lazyRegexp(`\[\d+\]`)

// At completes a problem with the position of a setting, or of the nearest one above it that a layer sets.
func (r Result) At(path string, p Problem) Problem {
	v := validator{origins: r.origins}
	v.add(path, false, p)
	return v.problems[0]
}

// merge decodes the layers with the selected sections, and validates the result.
func merge(layers []Layer, wanted selection) Result {
	r := Result{origins: map[string]origin{}}
	c := Default()
	complete, adds := true, false
	var asPublished published
	for i, l := range layers {
		s := newSource(l)
		root, problems := l.root, l.problems
		if root == nil {
			root, problems = s.parse(l.Data)
		}
		r.Problems = append(r.Problems, problems...)
		if root == nil {
			continue
		}
		d := decoder{source: s, origins: r.origins, sections: map[string]map[string]*yaml.Node{}}
		var before inherited
		if adds {
			before = inherit(c, r.origins)
		}
		d.layer(root, c, wanted)
		before.addUp(c, r.origins, s)
		adds = !l.OfImage
		if s.isPublished() && i < len(layers)-1 {
			asPublished = valuesOf(c, r.origins)
		}

		r.Sections.add(&d)
		r.Problems = append(r.Problems, d.problems...)
		complete = complete && !d.overLimit
		if d.set && !slices.Contains(r.Sources, l.Name) {
			r.Sources = append(r.Sources, l.Name)
		}
	}
	if len(asPublished) > 0 {
		r.Problems = append(r.Problems, asPublished.overridden(c, r.origins)...)
	}
	c.derive()
	v := validator{config: c, origins: r.origins, decodeProblems: r.Problems}
	if complete { // validating a truncated configuration would be misleading
		v.all()
	}
	r.Problems = append(r.Problems, v.problems...).sorted()
	r.Readable = c
	if r.Problems.Err() == nil {
		r.Config = c
	}
	return r
}

// Check validates a single user-data file over the defaults. It returns problems with both the encoding (MIME, base64, lines) and the
// content. A script is valid and yields the defaults.
func Check(name string, data []byte) (*Config, Problems) {
	layers, _, problems := Read(name, data)
	c, more := Load(layers...)
	problems = append(problems, more...).sorted()
	if problems.Err() != nil {
		return nil, problems
	}
	return c, problems
}

// Complete reports the fields that a node needs to boot and that no layer set.
func (c *Config) Complete() Problems {
	var ps Problems
	need := func(path, value, remedy string) {
		if value == "" {
			ps = append(ps, Problem{Path: path, Message: "not set by any layer", Remedy: remedy})
		}
	}
	need("cluster", c.Cluster, "set it in user-data or in the store's cluster.yaml, or tag the instance with rekindle:cluster")
	need("role", c.Role, "tag the instance with rekindle:role, or set it in user-data")
	need("store", c.Store, "set it in user-data or in /etc/rekindle: s3://BUCKET/PREFIX")
	need("kubernetes.version", c.Kubernetes.Version, "set it in the store's cluster.yaml or in user-data")
	return ps
}

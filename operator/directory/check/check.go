// Package check checks a cluster's directory as a whole: its configuration, every kind of node that it can make, and its add-ons.
package check

import (
	"cmp"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strings"

	"rekindle/agent/config"
	"rekindle/agent/controlplane/addons"
	"rekindle/internal/human"
	"rekindle/internal/secret"
	"rekindle/operator/directory"
	"rekindle/operator/directory/imageref"
)

// Finding is one mistake, or one warning.
type Finding struct {
	config.Problem
	// Doubtful marks an error that may not matter: user-data may define what is missing, or no node may have the role.
	Doubtful bool
	// Kinds are the nodes that it concerns, if it was found in their plans.
	Kinds []directory.Kind
}

// Report is what Directory has found.
type Report struct {
	Findings []Finding // by file and line
	Kinds    []directory.Kind
	Objects  int                // in the add-ons
	Capacity config.PodCapacity // of the overlay, if the masters may use it
}

// Options narrow a check. The zero value checks all roles, for the architectures that have a kubelet.
type Options struct {
	Role   string
	Arches []string
	// NoPrograms leaves out what `rekindle mirror` downloads.
	NoPrograms bool
}

// Directory checks everything that can be known without a node.
func Directory(d *directory.Directory, o Options) Report {
	c := &checker{Directory: d, seen: map[config.Problem]int{}, inFIPSMode: map[string]bool{}, images: map[string][]imageref.Ref{}}
	c.arches, c.noPrograms, c.used = o.Arches, o.NoPrograms, map[string]bool{}
	if len(c.arches) == 0 {
		c.arches = d.Arches()
	}
	for _, p := range d.Problems {
		c.add(Finding{Problem: p})
	}

	if c.configuration() {
		c.version()
		c.nodeVersion()
		c.nodes(o.Role)
		c.groups()
		c.unusedFiles()
	}
	c.addons()
	if !o.NoPrograms {
		c.missingImages()
		c.programsWithoutFIPS()
	}

	slices.SortStableFunc(c.Findings, func(a, b Finding) int { return cmp.Or(cmp.Compare(a.File, b.File), cmp.Compare(a.Line, b.Line)) })
	return c.Report
}

type checker struct {
	*directory.Directory
	Report
	arches     []string
	noPrograms bool
	used       map[string]bool           // the files that some plan names
	inFIPSMode map[string]bool           // those of them that a plan with `fips: true` names
	seen       map[config.Problem]int    // the place in Findings
	images     map[string][]imageref.Ref // by architecture
}

// add records a finding once, with all kinds of nodes that have it.
func (c *checker) add(f Finding) {
	f.Message, f.Remedy = secret.Mask(f.Message), secret.Mask(f.Remedy)
	at, known := c.seen[f.Problem]
	if !known {
		c.seen[f.Problem] = len(c.Findings)
		c.Findings = append(c.Findings, f)
		return
	}

	first := &c.Findings[at]
	first.Doubtful = first.Doubtful && f.Doubtful
	if first.Kinds != nil {
		first.Kinds = append(first.Kinds, f.Kinds...)
	}
}

// configuration checks cluster.yaml without its sections, and reports whether nodes can read it.
func (c *checker) configuration() bool {
	if !c.Has(directory.ClusterFile) {
		c.add(Finding{Problem: c.noClusterFile(), Doubtful: len(c.Digests) > 0 && c.misplacedClusterFile() == ""})
	} else if !c.HasSettings() {
		c.add(Finding{Problem: config.Problem{File: c.Place(directory.ClusterFile), Message: "has no settings",
			Remedy: "restore it, or write at least `cluster: NAME`"}, Doubtful: true})
	}
	r := c.Config("", "")
	r.Readable.LearnSecrets()
	for _, p := range r.Problems {
		c.add(Finding{Problem: p})
	}
	return r.Config != nil
}

// version says which Kubernetes the checks assume, if the settings name none. Without a kubelet, missingPrograms has an error.
func (c *checker) version() {
	assumed := c.Version()
	if c.Config("", "").Readable.Kubernetes.Version != "" || assumed == "" && !c.noPrograms {
		return
	}

	p := config.Problem{File: c.Place(directory.ClusterFile), Message: "kubernetes.version is not set", Warning: assumed != "",
		Remedy: "set it, or give the user-data that does with --config"}
	p.Message += human.When(assumed != "", ", so the checks assume "+assumed+", the directory's oldest kubelet")
	c.add(Finding{Problem: p})
}

// nodeVersion reports a version for the nodes that is later than the masters', or that was left over from an upgrade.
func (c *checker) nodeVersion() {
	masters := c.Config("master", "")
	k := masters.Readable.Kubernetes
	if directory.IsLaterMinor(k.NodeVersion, k.Version) {
		c.add(Finding{Problem: masters.At("kubernetes.nodeVersion", config.Problem{Remedy: "raise kubernetes.version first: no kubelet may be newer",
			Message: fmt.Sprintf("is %s, but the masters have %s", k.NodeVersion, k.Version)})})
	}
	if k.NodeVersion != "" && config.MinorOf(k.NodeVersion) == config.MinorOf(k.Version) {
		c.add(Finding{Problem: masters.At("kubernetes.nodeVersion", config.Problem{Warning: true, Remedy: "remove it",
			Message: "has the masters' minor version, and keeps their patch releases from the other nodes"})})
	}
}

func (c *checker) noClusterFile() config.Problem {
	p := config.Problem{File: c.Name, Message: "has no cluster.yaml", Remedy: "`rekindle init` writes one"}
	if other := c.misplacedClusterFile(); other != "" {
		p.Remedy = "rename " + c.Place(other) + ", or give the directory that has it"
	}
	return p
}

// misplacedClusterFile returns a file that is probably meant to be cluster.yaml, or "".
func (c *checker) misplacedClusterFile() (found string) {
	for path := range c.Digests {
		dir, name, nested := strings.Cut(strings.ToLower(path), "/")
		misnamed := !nested && (dir == "cluster.yml" || dir == directory.ClusterFile)
		if misnamed || name == directory.ClusterFile && dir != "addons" {
			found = max(found, path)
		}
	}
	return found
}

// Errors counts the findings that are no warnings.
func (r Report) Errors() (n int) {
	for _, f := range r.Findings {
		if !f.Warning {
			n++
		}
	}
	return n
}

// Lenient returns the report with its doubtful errors as warnings.
func (r Report) Lenient() Report {
	r.Findings = slices.Clone(r.Findings)
	for i := range r.Findings {
		r.Findings[i].Warning = r.Findings[i].Warning || r.Findings[i].Doubtful
	}
	return r
}

// Print writes each finding, with its source line if that is known.
func (r Report) Print(w io.Writer) {
	for _, f := range r.Findings {
		color := cmp.Or(human.When(f.Warning, human.Yellow), human.Red)
		fmt.Fprint(w, human.Paint(w, color, EntryOf(f.Problem, r.Nodes(f)).String()), "\n", f.Caret())
	}
	if slices.ContainsFunc(r.Findings, func(f Finding) bool { return f.Line > 0 && filepath.Base(f.File) == addons.Rendered }) {
		fmt.Fprintln(w, "`rekindle render DIR FILE` prints a", addons.Rendered)
	}
}

// Nodes names the nodes that a finding concerns, such as "role master, minion; arm64". It leaves out what is true of all that were checked.
func (r Report) Nodes(f Finding) string {
	some := func(label string, field func(directory.Kind) string) string {
		own := distinct(f.Kinds, field)
		if len(own) == 0 || own[0] == "" || len(own) == len(distinct(r.Kinds, field)) {
			return ""
		}
		return label + strings.Join(own, ", ")
	}
	return human.Join("; ",
		some("role ", func(k directory.Kind) string { return k.Role }),
		some("pool ", func(k directory.Kind) string { return k.Pool }),
		some("", func(k directory.Kind) string { return k.Arch }))
}

// Scope says what was checked.
func (r Report) Scope() string {
	room := human.When(r.Capacity.Nodes() > 0, "; the overlay has room for "+human.Count(r.Capacity.Nodes(), "node", "nodes"))
	return fmt.Sprintf("roles %s on %s; %s in add-ons%s",
		strings.Join(distinct(r.Kinds, func(k directory.Kind) string { return k.Role }), ", "),
		strings.Join(distinct(r.Kinds, func(k directory.Kind) string { return k.Arch }), " and "), human.Count(r.Objects, "object", "objects"), room)
}

func distinct(kinds []directory.Kind, field func(directory.Kind) string) (values []string) {
	for _, k := range kinds {
		values = append(values, field(k))
	}
	slices.Sort(values)
	return slices.Compact(values)
}

// Package convert translates the configuration of kOps, kubeadm or kube-aws into a cluster.yaml and variables for the Terraform module.
//
// A rule claims a field of the input, with all below it, for one of three lists. A field that no rule claims needs a person, and so does
// one whose setting `rekindle check` would refuse. A field is not needed only if its value changes nothing: see usual, and
// TestEveryValueMatters for the exceptions. The package does no I/O. To convert another field, add a rule to its tool's file.
package convert

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// The tools.
const (
	Kops    = "kops"
	Kubeadm = "kubeadm"
	KubeAWS = "kube-aws"
)

// Tools lists them.
var Tools = []string{Kops, Kubeadm, KubeAWS}

// File is one input.
type File struct {
	Name string
	Data []byte
}

// Options are what the input may not say. Name is used if the input has none, and Cluster overrides it.
type Options struct{ Name, Cluster, Store string }

// Entry is one line of a list. It never has a field's value, which may be a secret.
type Entry struct {
	Field string `json:"field"`
	Note  string `json:"note"` // where it went, why it is not needed, or what to do
}

// Result is a conversion.
type Result struct {
	Cluster   string  `json:"cluster"`
	Carried   []Entry `json:"carried"`
	NotNeeded []Entry `json:"notNeeded"`
	Person    []Entry `json:"needsAPerson"`

	Config    []byte `json:"-"` // cluster.yaml
	Terraform []byte `json:"-"` // the module's variables, as JSON
}

// converter collects what the rules decide.
type converter struct {
	Result
	options   Options
	settings  []setting
	terraform terraform
	// groupHooks are the cluster's hooks that some group overrides. Each other group gets its own copy.
	groupHooks []*field
}

// Convert translates a tool's files. It fails only if they are not that tool's.
func Convert(tool string, files []File, o Options) (*Result, error) {
	var documents []*field
	for _, f := range files {
		parsed, err := parse(f)
		if err != nil {
			return nil, err
		}
		documents = append(documents, parsed...)
	}
	return convertDocuments(tool, documents, o)
}

func convertDocuments(tool string, documents []*field, o Options) (*Result, error) {
	c, err := applyRules(tool, documents, o)
	if err == nil {
		err = c.finish()
	}
	if err != nil {
		return nil, err
	}
	return &c.Result, nil
}

// applyRules claims every field.
func applyRules(tool string, documents []*field, o Options) (*converter, error) {
	c := &converter{options: o, terraform: newTerraform(), Result: Result{Carried: []Entry{}, NotNeeded: []Entry{}, Person: []Entry{}}}
	rules := map[string]func([]*field) error{Kops: c.kops, Kubeadm: c.kubeadm, KubeAWS: c.kubeAWS}[tool]
	if err := rules(documents); err != nil {
		return nil, err
	}
	for _, d := range documents {
		d.eachUnclaimed(func(f *field) {
			c.person(f, "this converter does not know it: look for it in docs/reference/fields.md, or leave it out")
		})
	}
	return c, nil
}

// carry claims a field that has gone to a place other than cluster.yaml. All three kinds of claims ignore an absent field.
func (c *converter) carry(f *field, to string) {
	if f.claim() {
		c.Carried = append(c.Carried, Entry{f.path, to})
	}
}

func (c *converter) skip(f *field, why string) {
	if f.claim() {
		c.NotNeeded = append(c.NotNeeded, Entry{f.path, why})
	}
}

func (c *converter) person(f *field, todo string) {
	if f.claim() {
		c.Person = append(c.Person, Entry{f.path, todo})
	}
}

// skipAll and personAll claim children by name.
func (c *converter) skipAll(f *field, why string, names ...string) {
	for _, name := range names {
		c.skip(f.get(name), why)
	}
}

func (c *converter) personAll(f *field, todo string, names ...string) {
	for _, name := range names {
		c.person(f.get(name), todo)
	}
}

// skipRest claims what other rules have left below a field.
func (c *converter) skipRest(f *field, why string) {
	f.eachUnclaimed(func(f *field) { c.skip(f, why) })
}

func (c *converter) personRest(f *field, todo string) {
	f.eachUnclaimed(func(f *field) { c.person(f, todo) })
}

// todo adds a task that comes from no field.
func (c *converter) todo(topic, text string) {
	c.Person = append(c.Person, Entry{"(" + topic + ")", text})
}

// placeholder matches what a script or a template engine was meant to replace.
var placeholder = regexp.MustCompile(`\{\{.*\}\}|\$\{\w+\}|^\$\w+$|^<[\w -]+>$|(^|\W)_[A-Z]\w*_$`)

const fillIn = "it is a placeholder: fill it in, or convert the configuration that the running cluster has"

// usable reports whether a field has a value. It claims one that is empty or a placeholder.
func (c *converter) usable(f *field) bool {
	switch {
	case f == nil || f.claimed:
		return false
	case f.isEmpty():
		c.skip(f, "it is empty")
		return false
	case slices.ContainsFunc(f.texts(), placeholder.MatchString):
		c.person(f, fillIn)
		return false
	}
	return true
}

// name sets the cluster's name.
func (c *converter) name(f *field) {
	own := ""
	switch {
	case c.options.Cluster != "":
		c.skip(f, "--cluster overrides it")
	case c.usable(f):
		own = strings.ToLower(f.text)
		if own != f.text {
			c.person(f, "cluster has it in lower case: cloud controllers find load balancers and volumes by the old spelling, so keep that in their flags")
		}
		c.carry(f, "cluster")
	}
	c.Cluster = cmp.Or(c.options.Cluster, own, c.options.Name)
	c.terraform.name(c.Cluster)
}

// documentsOf returns the documents of one kind.
func documentsOf(all []*field, kind string) []*field {
	return slices.DeleteFunc(slices.Clone(all), func(d *field) bool { return d.get("kind").String() != kind })
}

// only returns the one document of a kind.
func only(all []*field, kind, remedy string) (*field, error) {
	switch found := documentsOf(all, kind); len(found) {
	case 1:
		return found[0], nil
	case 0:
		return nil, fmt.Errorf("it has no %s: %s", kind, remedy)
	default:
		return nil, fmt.Errorf("it has %d documents of the kind %s: convert one cluster at a time", len(found), kind)
	}
}

package config

import (
	"fmt"
	"maps"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"rekindle/internal/doctest"
)

const configurationPage = "reference/configuration.md"

// fieldReference collects what the manual and the schema say of each field.
type fieldReference struct {
	comments     *doctest.Comments
	explained    map[reflect.Type]string // the path at which a section's type is explained
	descriptions map[string]string       // by "Type.Field"
}

// usualFields come first on the page.
var usualFields = []string{
	"cluster", "store", "kubernetes.version", "kubernetes.nodeVersion", "etcd.version", "assets.publicKey", "kubernetes.podCIDRs",
	"kubernetes.serviceCIDRs", "kubernetes.featureGates", "kubelet.config", "node.labels", "images.extra", "rollout.window", "metrics.listen",
	"audit.upload", "hardening", "sysctls",
}

// describeFields returns the generated part of fields.md, and the schema's descriptions.
func describeFields(t *testing.T) (page string, descriptions map[string]string) {
	r := fieldReference{
		comments:     doctest.NewComments(t, "yaml"),
		explained:    map[reflect.Type]string{},
		descriptions: map[string]string{},
	}
	page = "## Top level\n\n" + r.fields(reflect.ValueOf(*mustLoad(t)), "", "")

	usual := "## The usual fields\n\nMost clusters need no others.\n\n"
	for _, name := range usualFields {
		entry := regexp.MustCompile("(?m)^- \\*\\*`" + regexp.QuoteMeta(name) + "`.*\n").FindString(page)
		if entry == "" {
			t.Errorf("there is no field %s", name)
		}
		usual, page = usual+entry, strings.Replace(page, entry, "", 1)
	}
	page = usual + "\n" + page
	return doctest.LinkPages(page), r.descriptions
}

// fields lists the fields of a struct, followed by its sections.
func (r fieldReference) fields(defaults reflect.Value, prefix, indent string) string {
	var list, sections strings.Builder
	for _, f := range r.comments.Fields(defaults.Type()) {
		r.descriptions[defaults.Type().Name()+"."+f.Name] = f.Sentence()
		value, inner := defaults.FieldByName(f.Name), doctest.Struct(f.Type)

		isTopLevelList := inner != nil && prefix == ""
		if f.Type == inner || isTopLevelList {
			sections.WriteString(r.section(f, value, prefix))
			continue
		}

		fmt.Fprintf(&list, "%s- **`%s`** (%s). %s\n", indent, prefix+f.Key, typeAndLimits(f, value), f.Sentence())
		if inner != nil {
			list.WriteString(r.fields(reflect.Zero(inner), prefix+f.ItemKey()+".", indent+"    "))
		}
	}
	return list.String() + sections.String()
}

func (r fieldReference) section(f doctest.Field, defaults reflect.Value, prefix string) string {
	inner, path := doctest.Struct(f.Type), prefix+f.ItemKey()
	head := fmt.Sprintf("\n##%s `%s`\n\n%s", strings.Repeat("#", strings.Count(prefix, ".")), path, f.Sentence())
	if f.Type != inner {
		defaults = reflect.Zero(inner)
	}

	if first := r.explained[inner]; first != "" && defaults.IsZero() {
		return fmt.Sprintf("%s This section has the same fields as `%s`.\n", head, first)
	}
	r.explained[inner] = path
	return head + "\n\n" + r.fields(defaults, path+".", "")
}

// typeAndLimits returns, for instance, "number, 1 to 64; default `16`".
func typeAndLimits(f doctest.Field, value reflect.Value) string {
	text := typeInManual(f.Type)
	if low, high, ok := strings.Cut(f.Tag.Get("within"), " "); ok {
		text += ", " + low + " to " + high
	}
	if choices := strings.Fields(f.Tag.Get("oneof")); len(choices) > 0 {
		last := len(choices) - 1
		text = strings.TrimSuffix(text, "text") + "`" + strings.Join(choices[:last], "`, `") + "` or `" + choices[last] + "`"
	}
	if !value.IsZero() {
		text += "; default `" + valueInManual(value.Interface()) + "`"
	}
	return text
}

func typeInManual(t reflect.Type) string {
	switch t {
	case reflect.TypeFor[Ref]():
		return "reference"
	case reflect.TypeFor[time.Duration]():
		return "duration"
	}

	switch t.Kind() {
	case reflect.Pointer:
		return typeInManual(t.Elem())
	case reflect.Slice:
		return strings.TrimSuffix("list of "+typeInManual(t.Elem()), " of mapping")
	case reflect.Map:
		if kind := t.Elem().Kind(); kind == reflect.Interface || kind == reflect.Struct {
			return "mapping"
		}
		return "mapping to " + typeInManual(t.Elem())
	case reflect.Struct:
		return "mapping"
	case reflect.Interface:
		return "any YAML"
	case reflect.String:
		return "text"
	case reflect.Bool:
		return "boolean"
	}
	return "number"
}

func valueInManual(value any) string {
	switch v := value.(type) {
	case []string:
		return "[" + strings.Join(v, ", ") + "]"
	case time.Duration:
		return strings.NewReplacer("h0m0s", "h", "m0s", "m").Replace(v.String())
	}
	return fmt.Sprint(value)
}

func TestFieldReference(t *testing.T) {
	page, descriptions := describeFields(t)
	doctest.Generated(t, "reference/fields.md", "the comments in agent/config", page, *update)

	var file strings.Builder
	file.WriteString("# make golden writes this from the comments of the fields.\n")
	for _, name := range slices.Sorted(maps.Keys(descriptions)) {
		fmt.Fprintf(&file, "%s: %s\n", name, descriptions[name])
	}
	golden(t, "descriptions.txt", file.String())
}

// Some limits are in the code and not in tags. The comments must follow them.
func TestCommentsFollowTheLimits(t *testing.T) {
	_, descriptions := describeFields(t)
	for name, limits := range map[string][]string{
		"Kubernetes.Version":  {fmt.Sprintf("1.%d to 1.%d", OldestMinor, NewestMinor)},
		"Kubernetes.TryMinor": {nextMinor},
		"Etcd.Version":        {fmt.Sprintf("3.%d to 3.%d", OldestEtcdMinor, NewestEtcdMinor)},
		"Health.ReplaceAfter": {shortestReplaceAfter + " to "},
		"AWS.Endpoints":       awsServices,
		"PKI.Authorities":     authorities,
	} {
		for _, want := range limits {
			if !strings.Contains(descriptions[name], want) {
				t.Errorf("the comment of %s is %q, want %q in it", name, descriptions[name], want)
			}
		}
	}
}

func TestSchemaDescribesEveryProperty(t *testing.T) {
	if *update {
		t.Skip("this binary embeds the descriptions from before the update")
	}

	got := map[string]string{}
	collectDescriptions(JSONSchema(), "", got)
	for path, text := range got {
		if text == "" {
			t.Errorf("%s has no description", path)
		}
	}

	_, descriptions := describeFields(t)
	const reference = " A reference: s3:path/in/store, s3://bucket/key, ssm:/parameter or file:/path."
	for path, want := range map[string]string{
		"kubernetes.proxy.mounts.path": descriptions["Mount.Path"],
		"pki.authorities.key":          descriptions["AuthorityRefs.Key"] + reference,
		"pools.kubelet":                descriptions["Config.Kubelet"],
		"timeouts.unit":                descriptions["Timeouts.Unit"] + " A duration, such as 30s, 5m or 1h30m. From 1s to 1h.",
	} {
		if got[path] != want || want == "" {
			t.Errorf("%s has the description %q, want %q", path, got[path], want)
		}
	}
}

func collectDescriptions(node schemaNode, path string, into map[string]string) {
	properties, _ := node["properties"].(schemaNode)
	for key := range properties {
		property, _ := properties[key].(schemaNode)
		into[childPath(path, key)], _ = property["description"].(string)
		collectDescriptions(property, childPath(path, key), into)
	}
	for _, key := range []string{"items", "additionalProperties"} {
		if inner, ok := node[key].(schemaNode); ok {
			collectDescriptions(inner, path, into)
		}
	}
}

func TestManualExamplesAreValid(t *testing.T) {
	fence := regexp.MustCompile("(?ms)^```(yaml|mime|env)\n(.*?)^```$")
	kinds := map[string]bool{}
	for _, m := range fence.FindAllStringSubmatch(doctest.Read(t, configurationPage)+doctest.Read(t, "reference/fields.md"), -1) {
		kinds[m[1]] = true
		text := Include(Layer{Data: []byte(m[2])}, func(_, name string) (Layer, error) { return Layer{Name: name}, nil }).Data
		if _, problems := Check(m[1]+" example", text); problems != nil {
			t.Errorf("%v\n%s", problems, m[2])
		}
	}
	if len(kinds) != 3 {
		t.Errorf("the manual has examples of %v, want env, mime and yaml", slices.Sorted(maps.Keys(kinds)))
	}
}

func TestManualNamesSectionKeysAndVariables(t *testing.T) {
	page := doctest.Read(t, configurationPage)
	for _, name := range slices.Concat(sectionKeys, bucketVariables, prefixVariables, []string{"KUBERNETES_RELEASE"}) {
		if !strings.Contains(page, "`"+name+"`") {
			t.Errorf("docs/%s says nothing about %s", configurationPage, name)
		}
	}
	for name, field := range legacyFields {
		if !regexp.MustCompile("`" + name + "`.* \\| `" + field + "`").MatchString(page) {
			t.Errorf("docs/%s does not say that %s is %s", configurationPage, name, field)
		}
	}
}

func TestExampleVersionIsRecent(t *testing.T) {
	if !strings.HasPrefix(ExampleVersion, fmt.Sprintf("1.%d.", ExampleMinor)) || ExampleMinor < NewestMinor-1 {
		t.Errorf("ExampleVersion %s is not a release of 1.%d, or is two minors behind", ExampleVersion, ExampleMinor)
	}
}

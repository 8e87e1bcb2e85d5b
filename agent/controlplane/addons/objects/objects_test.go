package objects

import (
	"slices"
	"strings"
	"testing"
	"unicode/utf16"
	"unicode/utf8"
)

const one = "apiVersion: v1\nkind: ConfigMap\nmetadata:\n  name: one\n"

const two = "apiVersion: v1\nkind: Secret\nmetadata:\n  name: two\n  namespace: web\n"

func wide(text string) string {
	data := []byte{0xff, 0xfe}
	for _, unit := range utf16.Encode([]rune(text)) {
		data = append(data, byte(unit), byte(unit>>8))
	}
	return string(data)
}

// Hand-written files are parsed as intended, or rejected with a position and a cause.
func TestRead(t *testing.T) {
	for name, test := range map[string]struct {
		text string
		want []string // the objects, or the error, which starts with the file name
	}{
		"two documents":         {one + "---\n" + two, []string{"f.yaml:1 ConfigMap one", "f.yaml:6 Secret web/two"}},
		"markers at both ends":  {"---\n" + one + "---\n", []string{"f.yaml:2 ConfigMap one"}},
		"marker without an end": {one + "---", []string{"f.yaml:1 ConfigMap one"}},
		"byte order mark":       {"\ufeff" + one, []string{"f.yaml:1 ConfigMap one"}},
		"Windows":               {strings.ReplaceAll(one+"---\n"+two, "\n", "\r\n"), []string{"f.yaml:1 ConfigMap one", "f.yaml:6 Secret web/two"}},
		"comments":              {"# licence\n---\n# only words\n---\n\n" + one, []string{"f.yaml:6 ConfigMap one"}},
		"nothing":               {"", nil},
		"list":                  {"apiVersion: v1\nkind: List\nitems:\n- {apiVersion: v1, kind: Pod, metadata: {name: a}}\n- {apiVersion: v1, kind: Pod, metadata: {name: b}}\n", []string{"f.yaml:1 Pod a", "f.yaml:1 Pod b"}},
		"JSON with tabs":        {"{\n\t\"apiVersion\": \"v1\", \"kind\": \"Pod\",\n\t\"metadata\": {\"name\": \"a\"}}", []string{"f.yaml:1 Pod a"}},
		"marker in a text":      {"apiVersion: v1\nkind: ConfigMap\nmetadata: {name: a}\ndata:\n  x: |\n    ---\n    y\n", []string{"f.yaml:1 ConfigMap a"}},
		"UTF-16":                {wide(one), []string{"f.yaml:1 ConfigMap one"}},
		"Latin-1":               {one + "# \xe4\n", []string{"f.yaml: not UTF-8: save it in that encoding"}},
		"JSON objects in a row": {`{"apiVersion": "v1", "kind": "Pod",` + "\n" + `"metadata": {"name": "a"}}` + "\n\n" +
			`{"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "b"}}`, []string{"f.yaml:1 Pod a", "f.yaml:4 Pod b"}},
		"a merge key with an override": {"apiVersion: v1\nkind: Pod\nx: &x {name: a}\nmetadata: {<<: *x, name: b}\n", []string{"f.yaml:1 Pod b"}},
		"a PodList":                    {"{apiVersion: v1, kind: PodList, items: [{metadata: {name: a}}]}", []string{"f.yaml:1 Pod a"}},
		"tabs":                         {"---\n" + strings.Replace(one, "  name", "\tname", 1), []string{"f.yaml:5: indented by a tab"}},
		"a no-break space":             {"---\n" + strings.Replace(one, "kind: ", "kind:\u00a0", 1), []string{"f.yaml:3: a no-break space"}},
		"a key twice":                  {one + "kind: Pod\n", []string{"f.yaml:5: key \"kind\""}},
		"a template":                   {one + "data: {{ .x }}\n", []string{"f.yaml:1: ", "a template's name has to end in .tmpl"}},
		"no name":                      {one + "---\napiVersion: v1\nkind: Pod\n", []string{"f.yaml:6: Pod: no metadata.name"}},
		"values of a chart":            {"replicas: 2\n", []string{"f.yaml:1: no apiVersion"}},
		"a list of objects":            {"- " + strings.ReplaceAll(one, "\n", "\n  "), []string{"f.yaml:1: not an object but a list"}},
	} {
		t.Run(name, func(t *testing.T) {
			all, err := Read("f.yaml", []byte(test.text))
			if err != nil {
				for _, part := range test.want {
					if !strings.Contains(err.Error(), part) {
						t.Errorf("%v\nwant %s", err, part)
					}
				}
				if len(test.want) == 0 {
					t.Error(err)
				}
				return
			}
			var got []string
			for _, o := range all {
				got = append(got, o.At()+" "+o.String())
			}
			if !slices.Equal(got, test.want) {
				t.Errorf("%q, want %q", got, test.want)
			}
		})
	}
}

// For any input, every parsed object can be applied and has a valid line number. Line endings do not affect the result.
func FuzzRead(f *testing.F) {
	for _, text := range []string{one + "---\n" + two, "kind: List\nitems: [{}]\n", "--- {a: b}\n---", "\ufeff" + one, wide(one), "a: |\n  ---\n---\n[]"} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		all, err := Read("f", []byte(text))
		if err != nil {
			if !strings.HasPrefix(err.Error(), "f:") {
				t.Errorf("an error without its file: %v", err)
			}
			return
		}
		for _, o := range all {
			if o.GetKind() == "" || o.GetName() == "" || o.GetAPIVersion() == "" {
				t.Errorf("an object without identity: %v", o.Object)
			}
			if o.Line < 1 || o.Line > strings.Count(text, "\n")+1 {
				t.Errorf("line %d of %q", o.Line, text)
			}
		}
		if strings.Contains(text, "\r") || !utf8.ValidString(text) {
			return
		}
		if again, err := Read("f", []byte(strings.ReplaceAll(text, "\n", "\r\n"))); err != nil || len(again) != len(all) {
			t.Errorf("with CRLF %d objects and %v, want %d", len(again), err, len(all))
		}
	})
}

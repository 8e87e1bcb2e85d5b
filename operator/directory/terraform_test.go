package directory

import (
	"archive/zip"
	"errors"
	"strings"
	"testing"
	"testing/fstest"
)

func zipped(t *testing.T, name string) string {
	t.Helper()
	var out strings.Builder
	archive := zip.NewWriter(&out)
	_, err := archive.Create(name)
	if err := errors.Join(err, archive.Close()); err != nil {
		t.Fatal(err)
	}
	return out.String()
}

func TestTerraformFilesAreLeftOut(t *testing.T) {
	const state = `{"version": 4, "terraform_version": "1.9.0", "serial": 1, "lineage": "a", "outputs": {}}`
	for name, c := range map[string]struct {
		content string
		omitted bool
	}{
		"pulled":                    {state, true},
		"cut":                       {state[:60], true},
		"with-bom":                  {"\xef\xbb\xbf\r\n" + state, true},
		"utf-16":                    {"\xff\xfe" + strings.Join(strings.Split(state, ""), "\x00") + "\x00", true},
		"sorted":                    {`{"lineage": "a", "outputs": {"a": "` + strings.Repeat("a", 9999) + `"}, "serial": 1}`, true},
		"shown":                     {`{"format_version":"1.0","terraform_version":"1.9.0"}`, true},
		"plan.out":                  {zipped(t, "tfplan"), true},
		"terraform.tfvars~":         {"", true},
		"terraform.tfvars.json.bak": {"", true},
		"other.zip":                 {zipped(t, "other"), false},
		"nested":                    {`{"serial": 1, "data": ` + state + `}`, false},
		"flow.yaml":                 {"{kind: ConfigMap}", false},
		"addons/a.tfvars.yaml":      {"", false},
		"roles/a/rootfs/a.tfvars":   {"", false},
	} {
		d := &Directory{files: fstest.MapFS{name: {Data: []byte(c.content)}}, omitted: map[string]bool{}}
		if got := d.omitTerraform(d.peek(name)); got != c.omitted {
			t.Errorf("%s: left out is %v, want %v", name, got, c.omitted)
		}
	}
}

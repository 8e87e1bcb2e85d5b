package addons

import (
	"strings"
	"testing"

	"rekindle/agent/config"
	"rekindle/agent/node"
	"rekindle/agent/plan"
	"rekindle/operator/directory/offline"
	"rekindle/roles"
)

// Store files ending in .tmpl are rendered as templates. Other files are used verbatim.
func TestTemplates(t *testing.T) {
	asked, problems := config.Load(config.Layer{Name: "test", Data: []byte(
		"cluster: prod\nstore: s3://bucket\nkubernetes: {version: 1.37.2}\nenv: {TEAM: red}\njoin: {iamRoles: [x]}\n")})
	if err := problems.Err(); err != nil {
		t.Fatal(err)
	}
	seen := offline.Example()
	seen.Tags.Role = "master"
	complete, err := node.ResolveConfig(*asked, seen)
	if err != nil {
		t.Fatal(err)
	}
	role, err := roles.Load(roles.Builtin(), nil, "master")
	if err != nil {
		t.Fatal(err)
	}
	render := renderer(plan.Input{Config: complete, Facts: seen, Role: role})
	text := "data: {cluster: {{ .Cluster | quote }}, team: {{ .Env.TEAM }}, dns: {{ index .Kubernetes.DNSAddresses 0 }}}"
	for _, c := range []struct{ name, text, want, err string }{
		{name: "addons/10.yaml.tmpl", text: text, want: `data: {cluster: "prod", team: red, dns: 100.64.0.10}`},
		{name: "addons/rules.yaml", text: text, want: text},
		{name: "addons/20.yaml.tmpl", text: "a: b\nc: {{ .Env.TEEM }}", err: "addons/20.yaml.tmpl:2:10: TEEM is not defined: set env.TEEM in the configuration"},
		{name: "addons/30.yaml.tmpl", text: "a: {{ .Cluster", err: "addons/30.yaml.tmpl:1: unclosed action"},
	} {
		f := File{Name: c.name, Text: []byte(c.text)}
		render(&f)
		if c.err != "" {
			if f.Err == nil || !strings.HasPrefix(f.Err.Error(), c.err) {
				t.Errorf("%s: %v, want %s", c.name, f.Err, c.err)
			}
		} else if f.Err != nil || string(f.Text) != c.want {
			t.Errorf("%s: %v, %s", c.name, f.Err, f.Text)
		}
	}
}

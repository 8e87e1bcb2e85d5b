package plan

import (
	"maps"
	"slices"
	"testing"

	"rekindle/internal/released"
	"rekindle/roles"
)

// The functions, fields and variables that templates could use in every release still exist.
func TestReleasedTemplateNames(t *testing.T) {
	released.Check(t, "template function", slices.Collect(maps.Keys((&renderer{}).functions())))
	released.Check(t, "template field", released.Fields[Data](""))

	in := readCase(t, "master-aws")
	m := maker{in: in, config: &in.Config, plan: &Plan{}}
	m.deriveData()
	released.Check(t, "template variable", slices.Collect(maps.Keys(m.data.Env)))
}

// An overlay may have copied a release's call of the template for etcd's pod.
func TestReleasedArgumentsOfEtcdPod(t *testing.T) {
	in := readCase(t, "master-aws")
	in.Role.Files = slices.Clone(in.Role.Files)
	manifest := slices.IndexFunc(in.Role.Files, func(f roles.File) bool { return f.Path == "/etc/kubernetes/manifests/etcd-main.yaml" })
	in.Role.Files[manifest].Text = `{{ template "etcd-pod" dict "member" (etcd "main") "image" .Etcd.Image "plaintext" .Etcd.Plaintext }}`

	if _, err := Make(in); err != nil {
		t.Error(err)
	}
}

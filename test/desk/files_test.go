package desk

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"rekindle/agent/apply"
	"rekindle/agent/assets"
	"rekindle/agent/plan"
	"rekindle/operator/directory"
	"rekindle/operator/directory/check"
	"rekindle/operator/directory/preview"
)

func hashed(t *testing.T, d *directory.Directory) directory.Content {
	t.Helper()
	manifest, err := assets.Scan(t.Context(), d.PublishOptions(assets.PublishOptions{}))
	if err != nil {
		t.Fatal(err)
	}
	return d.With(manifest)
}

func TestEveryKindOfFileHasAnEffectOrIsNamed(t *testing.T) {
	const object = "{apiVersion: v1, kind: ConfigMap, metadata: {name: shop}}"
	was := hashed(t, open(t, map[string]string{"cluster.yaml": plain}))

	for name, text := range map[string]string{
		"addons/a.yaml": object, "addons/a.yml": object, "addons/a.yaml.tmpl": object, "addons/deep/a.yaml": object,
		"addons/a.txt": object, "addons/a.yaml.orig": object, "addon/a.yaml": object, "a.yaml": object, "cluster.yml": plain,
		"roles/minion/role.yaml": "labels: {a: b}", "roles/minion/role.yml": "labels: {a: b}", "roles/role.yaml": "labels: {a: b}",
		"roles/minion/rootfs/etc/a": "a", "roles/minion/rootfs/etc/a.tmpl": "a", "roles/base/rootfs/etc/a": "a",
		"roles/minion/etc/a": "a", "roles/minion/files/etc/a": "a", "roles/minion/partials/a.txt": "a", "rootfs/etc/a": "a",
		"roles/minion/partials/a.tmpl": `{{ define "a" }}a{{ end }}`, "roles/minion/partials/b.tmpl": "b",
	} {
		next := open(t, map[string]string{"cluster.yaml": plain, name: text})
		changes, err := preview.Compare(was, hashed(t, next))
		if err != nil {
			t.Fatal(err)
		}
		if len(changes.Nodes)+len(changes.Addons)+len(check.Directory(next, check.Options{NoPrograms: true}).Findings) == 0 {
			t.Errorf("%s changes no node and no object, and `check` does not say so", name)
		}
	}
}

func TestPartialsWithAnEffectAreNotNamed(t *testing.T) {
	const partial = `{{- define "a" }}a{{ end }}`
	for _, files := range []map[string]string{
		{"roles/minion/partials/a.tmpl": partial, "roles/minion/rootfs/etc/a.tmpl": `{{ template "a" . }}`},
		{"roles/base/partials/a.tmpl": partial, "roles/minion/role.yaml": `files: [{path: /etc/a, content: '{{ include "a" . }}'}]`},
		{"roles/common/partials/kubeconfig.tmpl": `{{ define "kubeconfig" }}{apiVersion: v1, kind: Config}{{ end }}`},
	} {
		files["cluster.yaml"] = plain
		if got := findings(open(t, files)); len(got) > 0 {
			t.Errorf("%v: got the findings %q, want none", files, got)
		}
	}
}

func TestEveryPathIsWritableOrIsNamed(t *testing.T) {
	unit, err := os.ReadFile("../../systemd/rekindle.service")
	if err != nil {
		t.Fatal(err)
	}
	opened := strings.Fields(strings.ReplaceAll(regexp.MustCompile(`(?m)^ReadWritePaths=(.*)`).FindStringSubmatch(string(unit))[1], "-/", "/"))

	for _, dir := range strings.Fields("/bin /boot /etc /home /lib /media /mnt /opt /root /run /srv /tmp /usr/bin /usr/local /usr/share /var /var/tmp /data") {
		want := slices.Contains(opened, dir)
		if got := apply.MayWrite(dir + "/a"); got != want && dir != "/var/tmp" {
			t.Errorf("%s: the agent takes it for writable: %t, but its unit says %t", dir, got, want)
		}

		for _, files := range []map[string]string{
			{"cluster.yaml": plain + "files: [{path: " + dir + "/shop/a, content: a}]"},
			{"cluster.yaml": plain, "roles/base/rootfs" + dir + "/shop/a": "a"},
			{"cluster.yaml": plain, "roles/master/role.yaml": "dirs: [{path: " + dir + "/shop}]"},
		} {
			if got := findings(open(t, files)); (len(got) == 0) != want {
				t.Errorf("%v: got the findings %q, but the unit allows it: %t", files, got, want)
			}
		}
	}
}

func TestEveryOrderIsKeptOrIsNamed(t *testing.T) {
	usual, err := planOf(with(t), "master")
	if err != nil {
		t.Fatal(err)
	}
	others := []string{plan.AgentUnit, "local-fs.target"}
	for _, u := range usual.Units {
		others = append(others, u.Name)
	}

	for _, other := range others {
		d := with(t, setting("units", []any{map[string]string{"name": "own.service", "content": "[Unit]\nBefore=" + other + "\n[Service]\nExecStart=/bin/true"}}))
		p, err := planOf(d, "master")
		if err != nil {
			t.Fatal(err)
		}

		place := func(name string) int {
			return slices.IndexFunc(p.Units, func(u plan.Unit) bool { return u.Name == name })
		}
		if kept, named := place("own.service") < place(other), len(findings(d)) > 0; kept == named {
			t.Errorf("Before=%s: it is kept: %t, and `check` names it: %t; want one of them", other, kept, named)
		}
	}
}

package plan

import (
	"path"
	"slices"
	"strings"
	"testing"

	"rekindle/agent/config"
)

// masterWith returns a master's plan, and the contents of its files.
func masterWith(t *testing.T, change func(*config.Config)) (*Plan, map[string]string) {
	t.Helper()
	in := readCase(t, "master-aws")
	in.Manifest = nil
	change(&in.Config)
	p, err := Make(in)
	if err != nil {
		t.Fatal(err)
	}

	files := map[string]string{}
	for _, f := range p.Files {
		files[f.Path] = f.Content
	}
	return p, files
}

func TestAgentIsTheFirstMirror(t *testing.T) {
	p, files := masterWith(t, func(c *config.Config) {
		c.Images.OnDemand = true
		c.Containerd.Registries = []config.Registry{{Host: "docker.io", Mirrors: []config.Mirror{{URL: "https://mirror.example"}}}}
		c.Files = []config.File{{Path: "/etc/containerd/certs.d/harbor.example/ca.crt", Content: "x"}}
	})
	for _, host := range []string{"_default", "docker.io"} {
		if got := files[hostsPath(host)]; !strings.HasPrefix(got, `[host."http://127.0.0.1:3991"]`) {
			t.Errorf("%s has %q, want the agent first", host, got)
		}
	}
	if got := strings.Join(p.Warnings, "\n"); strings.Count(got, "images.onDemand") != 1 || !strings.Contains(got, "harbor.example") {
		t.Errorf("got the warnings %q, want one about harbor.example", got)
	}
}

func TestAuditLogIsFound(t *testing.T) {
	for flag, want := range map[string]string{"/var/log/kubernetes/a/b.log": "/var/log/kubernetes/a/b.log", "/srv/b.log": "/srv/b.log", "-": "", "/srv2/b": ""} {
		p, _ := masterWith(t, func(c *config.Config) {
			c.Audit.Upload = true
			c.Kubernetes.APIServer = config.Component{RepeatedArgs: map[string][]string{"audit-log-path": {flag}}, Mounts: []config.Mount{{Path: "/srv"}}}
		})
		warned := strings.Contains(strings.Join(p.Warnings, ""), "audit.upload")
		if got := p.AuditLog(); got != want || warned != (want == "") {
			t.Errorf("%s: got %q and the warnings %q, want %q", flag, got, p.Warnings, want)
		}
	}
}

func TestFIPSReachesEveryComponent(t *testing.T) {
	for _, runAs := range []string{"pod", "unit"} {
		_, files := masterWith(t, func(c *config.Config) { c.FIPS, c.Etcd.RunAs, c.Kubernetes.Version = true, runAs, "1.37.3+fips.1" })
		for name, text := range files {
			component := path.Dir(name) == manifestsDir || slices.Contains([]string{"etcd-main.service", "services.env", "deployment.yaml"}, path.Base(name))
			if component && !strings.Contains(text, fipsMode) {
				t.Errorf("%s lacks %s", name, fipsMode)
			}
		}
		if want := "kube-apiserver:v1.37.3_fips.1"; !strings.Contains(files[apiServerManifest], want) {
			t.Errorf("the API server's image is not %s", want)
		}
	}
}

package convert

import (
	"bytes"
	"flag"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"unicode/utf16"

	"rekindle/agent/config"
)

var update = flag.Bool("update", false, "rewrite the golden files")

func sample(t testing.TB, tool string) []byte {
	t.Helper()
	data, err := os.ReadFile("testdata/" + tool + ".yaml")
	if err != nil {
		t.Fatal(err)
	}
	return data
}

func converted(tool string, data []byte) (*Result, error) {
	return Convert(tool, []File{{Name: "input", Data: data}}, Options{Name: "fallback"})
}

func printed(t *testing.T, tool string, data []byte) string {
	t.Helper()
	r, err := converted(tool, data)
	if err != nil {
		t.Fatal(err)
	}
	var out bytes.Buffer
	r.Print(&out)
	return fmt.Sprintf("%s# cluster.yaml\n%s\n# terraform.tfvars.json\n%s", &out, r.Config, r.Terraform)
}

func TestGolden(t *testing.T) {
	for _, tool := range Tools {
		got, path := printed(t, tool, sample(t, tool)), "testdata/"+tool+".golden"
		if *update {
			if err := os.WriteFile(path, []byte(got), 0o644); err != nil {
				t.Fatal(err)
			}
		}
		if want, err := os.ReadFile(path); err != nil || got != string(want) {
			t.Errorf("%s differs (%v): run make golden\n%s", path, err, got)
		}
	}
}

func leaves(f *field) (all []*field) {
	if len(f.children) == 0 {
		return []*field{f}
	}
	for _, c := range f.children {
		all = append(all, leaves(c)...)
	}
	return all
}

// unlisted returns the values of the input that no list covers.
func unlisted(t *testing.T, tool string, data []byte) (missing []string, r *Result) {
	t.Helper()
	documents, err := parse(File{Data: data})
	if err == nil {
		r, err = convertDocuments(tool, documents, Options{Name: "fallback"})
	}
	if err != nil {
		return nil, nil
	}

	listed := slices.Concat(r.Carried, r.NotNeeded, r.Person)
	for _, leaf := range leaves(&field{children: documents}) {
		if !slices.ContainsFunc(listed, func(e Entry) bool { return isWithin(leaf.path, e) }) {
			missing = append(missing, leaf.path)
		}
	}
	return missing, r
}

// Whatever the input, each of its values is in a list, and the result is valid.
func FuzzNothingIsDropped(f *testing.F) {
	for i, tool := range Tools {
		f.Add(uint8(i), sample(f, tool))
	}
	f.Fuzz(func(t *testing.T, tool uint8, data []byte) {
		missing, r := unlisted(t, Tools[int(tool)%len(Tools)], data)
		if r == nil {
			return
		}
		if errs := config.ResolveFor("master", config.Layer{Data: r.Config}).Problems.Errors(); len(missing)+len(errs) > 0 {
			t.Errorf("these are in no list: %q; the result has the errors %v", missing, errs)
		}
	})
}

// These values would do harm in cluster.yaml, or by being dropped.
func TestLeftToAPerson(t *testing.T) {
	const kops = "{kind: Cluster, metadata: {name: prod}, spec: {%s}}"
	for _, c := range []struct{ tool, input, field string }{
		{Kops, fmt.Sprintf(kops, "fileAssets: [{name: tokens, roles: [ControlPlane], content: 'hunter2,admin,1'}]"), "fileAssets[0]"},
		{Kops, fmt.Sprintf(kops, "fileAssets: [{name: hook, roles: [Master], content: '{kind: Config, token: hunter2}'}]"), "fileAssets[0]"},
		{Kops, fmt.Sprintf(kops, "channel: stable"), "authorization (by default)"},
		{Kops, fmt.Sprintf(kops, "authorization: {}"), "authorization (by default)"},
		{Kops, fmt.Sprintf(kops, "egressProxy: {httpProxy: {host: proxy, user: alice, password: hunter2}}"), "httpProxy.password"},
		{"kube-aws", "{clusterName: prod, workerInstanceType: m7gd.large}", "(AMI for arm64)"},
		{"kube-aws", "{clusterName: prod, controllerInstanceType: a1.large}", "(AMI for arm64)"},
		{Kops, fmt.Sprintf(kops, "hooks: [{roles: [Master], manifest: Environment=TOKEN=hunter2}]"), "hooks[0]"},
		{"kube-aws", "{clusterName: prod, controller: {customFiles: [{path: /etc/tokens, content: hunter2}]}}", "customFiles[0]"},
		{Kops, fmt.Sprintf(kops, "kubeAPIServer: {etcdServersOverrides: ['/events#https://a', '/pods#https://b']}"), "etcdServersOverrides"},
		{"kubeadm", "{kind: ClusterConfiguration, apiServer: {extraArgs: {etcd-servers-overrides: '/pods#https://b'}}}", "etcd-servers-overrides"},
	} {
		r, err := converted(c.tool, []byte(c.input))
		if err != nil {
			t.Fatal(err)
		}

		listed := slices.ContainsFunc(r.Person, func(e Entry) bool { return strings.HasSuffix(e.Field, c.field) })
		if got := printed(t, c.tool, []byte(c.input)); !listed || strings.Contains(got, "hunter2") {
			t.Errorf("want %s left to a person, and no secret; got\n%s", c.field, got)
		}
	}
}

func TestMastersKeepTheirOwnKubeletMaps(t *testing.T) {
	r, err := converted(Kops, []byte(`{kind: Cluster, metadata: {name: prod}, spec: {
  kubelet: {featureGates: {KubeletPSI: "true"}}, masterKubelet: {featureGates: {MemoryQoS: "true"}}}}`))
	if err != nil {
		t.Fatal(err)
	}
	if !bytes.Contains(r.Config, []byte("MemoryQoS")) {
		t.Errorf("want the masters' MemoryQoS, got\n%s", r.Config)
	}
}

// A node needs the proxy before it can read cluster.yaml.
func TestTheProxyGoesToUserData(t *testing.T) {
	r, err := converted(Kops, []byte(`{kind: Cluster, metadata: {name: prod},
  spec: {egressProxy: {httpProxy: {host: proxy.corp, port: 3128}, excludes: "a.corp,.b.corp"}}}`))
	if err != nil {
		t.Fatal(err)
	}
	got, want := strings.Join(strings.Fields(string(r.Terraform)), ""), `"proxy":{"url":"http://proxy.corp:3128","no_proxy":["a.corp",".b.corp"]}`
	if !strings.Contains(got, want) {
		t.Errorf("got %s, want %s in it", got, want)
	}
}

func TestDerivedValuesAreCarried(t *testing.T) {
	const kops = "{kind: Cluster, metadata: {name: prod}, spec: {%s}}"
	for _, c := range []struct{ tool, input, want string }{
		{Kops, fmt.Sprintf(kops, "nonMasqueradeCIDR: 10.64.0.0/10, serviceClusterIPRange: 10.64.0.0/16"), "10.96.0.0/11"},
		{Kops, fmt.Sprintf(kops, "nonMasqueradeCIDR: '::/0', serviceClusterIPRange: 'fd00:5e4f:ce::/108'"), `allocate-node-cidrs: "false"`},
		{Kops, fmt.Sprintf(kops, "kubeDNS: {nodeLocalDNS: {enabled: true}}"), "169.254.20.10"},
		{Kops, fmt.Sprintf(kops, "channel: stable"), "https://api.internal.prod/openid/v1/jwks"},
		{"kubeadm", "{kind: ClusterConfiguration, controlPlaneEndpoint: api.example.com}\n---\n{kind: InitConfiguration, localAPIEndpoint: {bindPort: 443}}",
			"https://api.example.com:443"},
	} {
		r, err := converted(c.tool, []byte(c.input))
		if err != nil {
			t.Fatal(err)
		}
		if !bytes.Contains(r.Config, []byte(c.want)) {
			t.Errorf("%s: want %s, got\n%s", c.input, c.want, r.Config)
		}
	}
}

func TestLongName(t *testing.T) {
	name := strings.Repeat("really.", 12) + "long.example.com"
	if got := printed(t, Kops, bytes.ReplaceAll(sample(t, Kops), []byte("shop.k8s.local"), []byte(name))); !strings.Contains(got, "cluster: "+name) {
		t.Errorf("want the cluster %s, got\n%s", name, got)
	}
}

func TestAsPeopleSaveIt(t *testing.T) {
	for _, tool := range Tools {
		clean := string(sample(t, tool))
		want := printed(t, tool, []byte(clean))

		wide := []byte{0xff, 0xfe}
		for _, unit := range utf16.Encode([]rune(strings.ReplaceAll(clean, "\n", "\r\n"))) {
			wide = append(wide, byte(unit), byte(unit>>8))
		}
		for name, text := range map[string]string{
			"CRLF": strings.ReplaceAll(clean, "\n", "\r\n"), "a byte order mark": "\ufeff" + clean, "PowerShell's UTF-16": string(wide),
			"empty documents": "---\n# a comment\n---\n" + clean + "---\n", "no last line break": strings.TrimSuffix(clean, "\n"),
		} {
			if got := printed(t, tool, []byte(text)); got != want {
				t.Errorf("%s with %s: got\n%s", tool, name, got)
			}
		}
	}
}

func TestRefusals(t *testing.T) {
	laughs := "a0: &a0 [x, x, x, x, x, x, x, x, x, x]\n"
	for i := 1; i < 9; i++ {
		laughs += fmt.Sprintf("a%d: &a%[1]d [%s]\n", i, strings.Repeat(fmt.Sprintf("*a%d, ", i-1), 10))
	}
	for want, text := range map[string]string{
		"it is empty":                     "# nothing\n",
		"line 2: not YAML":                "spec:\n\tkind: Cluster\n",
		"line 2: a no-break space":        "spec:\n  a:\u00a0b\n  c: d\n",
		"appears twice":                   "kind: Cluster\nkind: InstanceGroup\n",
		"render it first":                 "kind: Cluster\n{{ range .zones }}\n- a\n{{ end }}\n",
		"convert one cluster at a time":   "kind: Cluster\n---\nkind: Cluster\n",
		"it has no Cluster":               "kind: ClusterConfiguration\n",
		"more than 200000 values":         laughs,
		"100 levels":                      strings.Repeat("[", 200) + strings.Repeat("]", 200),
		"larger than 8 MiB":               strings.Repeat("#", MaxFile+1),
		"not a configuration in YAML":     "Using cluster from kubectl context\n",
		"--cluster and --store may corre": "{kind: Cluster, metadata: {name: not a name}}",
	} {
		if _, err := converted(Kops, []byte(text)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%.40q: got %v, want %q", text, err, want)
		}
	}
}

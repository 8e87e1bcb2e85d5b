package support

import (
	"bytes"
	"compress/gzip"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// contents returns the archive's tar as text.
func contents(t *testing.T, a *Archive) string {
	var file bytes.Buffer
	if err := a.Write(&file, "support", time.Time{}); err != nil {
		t.Fatal(err)
	}
	unzipped, err := gzip.NewReader(&file)
	if err != nil {
		t.Fatal(err)
	}
	text, err := io.ReadAll(unzipped)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

func TestSecretsInTheConfiguration(t *testing.T) {
	a := New("test")
	a.Add("journal.txt", []byte("the unit printed HUSH-one to its log"), nil)
	a.addConfig("cluster.yaml", []byte(`
cluster: prod # the old password was HUSH
env: &env {DB_PASSWORD: HUSH-one, ANYTHING: HUSH}
roles:
  minion:
    env: *env
    files: [{path: /etc/x, content: HUSH}]
    units: [{name: x.service, dropIns: {10-x.conf: HUSH}}]
kubelet: {config: {staticPodURLHeader: {Authorization: [Token HUSH]}}}
staticPods: {x: {spec: {1: HUSH}}}
kubernetes: {apiServer: {args: {oidc-client-secret: HUSH, v: 2}}}
`))
	a.addConfig("broken.yaml", []byte("env: {A: HUSH"))

	text := contents(t, a)
	if strings.Contains(text, "HUSH") {
		t.Errorf("a secret is in the archive:\n%s", strings.ReplaceAll(text, "\x00", ""))
	}
	for _, want := range []string{"cluster: prod", "path: /etc/x", "ANYTHING", "v: 2", "broken.yaml: it is not plain YAML"} {
		if !strings.Contains(text, want) {
			t.Errorf("the archive lacks %q", want)
		}
	}
}

func TestOnlyTheEndsOfComponentsLogs(t *testing.T) {
	root := t.TempDir()
	for name, text := range map[string]string{
		"kube-system_etcd-main-a_1/etcd/10.log":         "token=" + strings.Repeat("HUSH", maxFile) + "\nthe newest line\n",
		"kube-system_etcd-main-a_1/etcd/9.log":          "before the crash\n",
		"kube-system_etcd-main-a_1/etcd/8.log":          "HUSH\n",
		"kube-system_etcd-backup-a_3/etcd-backup/0.log": "HUSH\n",
		"shop_etcd-0_2/etcd/0.log":                      "HUSH\n",
	} {
		file := filepath.Join(root, "var/log/pods", name)
		if err := errors.Join(os.MkdirAll(filepath.Dir(file), 0o755), os.WriteFile(file, []byte(text), 0o644)); err != nil {
			t.Fatal(err)
		}
	}

	a := New("test")
	a.AddNode(t.Context(), root)
	text := contents(t, a)
	if strings.Contains(text, "HUSH") || !strings.Contains(text, "the newest line") || !strings.Contains(text, "before the crash") {
		t.Errorf("got %.2000q, want the ends of etcd's two newest logs", strings.ReplaceAll(text, "\x00", ""))
	}
}

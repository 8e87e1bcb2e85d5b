package storekey

import (
	"flag"
	"io/fs"
	"os"
	"regexp"
	"strings"
	"testing"

	"rekindle/internal/doctest"
)

var update = flag.Bool("update", false, "rewrite docs/reference/store.md")

func TestReference(t *testing.T) {
	table := doctest.Table{{"key", "holds"}}
	for _, e := range Layout() {
		table.Add("`"+e.Key+"`", e.Holds)
	}
	doctest.Generated(t, "reference/store.md", "agent/store/storekey", table.String(), *update)
}

// A key that is spelled out elsewhere would be missing from the manual, and perhaps from the policies.
func TestKeysStandOnlyHere(t *testing.T) {
	literal := regexp.MustCompile(`(?m)^[^/\n]*"(objects|discovery|etcd|locks|nodes|audit|pki)/[^" ]*"`)
	// These name the files of kubeadm and kOps, those of an archive for a bug report, or keys for tests.
	others := regexp.MustCompile(`_test\.go$|/storekey/|/storetest/|/pki/import\.go$|/kops/|/support/`)

	repo := os.DirFS("../../..")
	for _, dir := range []string{"agent", "cmd", "internal", "operator"} {
		err := fs.WalkDir(repo, dir, func(path string, _ fs.DirEntry, err error) error {
			if err != nil || !strings.HasSuffix(path, ".go") || others.MatchString(path) {
				return err
			}
			source, err := fs.ReadFile(repo, path)
			if found := literal.Find(source); found != nil {
				t.Errorf("%s has %s, want a name from package storekey", path, found)
			}
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
}

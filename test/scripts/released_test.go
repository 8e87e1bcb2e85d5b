package scripts

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"
	"text/template"

	"rekindle/internal/released"
)

// archive describes testdata/released/COMMIT.tgz.
type archive struct {
	Commit         string
	NoPublications bool // it has no published files and no roll-out, so the scripts publish anew
	NoHistory      bool // it has no history and no audit log
}

// archives has a row for each release, oldest first. No row is ever removed.
var archives = []archive{
	{Commit: "1dc4a70", NoPublications: true, NoHistory: true},
	{Commit: "a5a9b47a", NoHistory: true},
	{Commit: "2c209649", NoHistory: true},
	{Commit: "a1f26e04"}, // 0.1.0
	{Commit: "8a08fb7f"}, // 0.2.0
}

// releasedScripts writes released_COMMIT_disk and released_COMMIT_store for each archive, and returns their paths.
func releasedScripts(t *testing.T) (paths []string) {
	t.Helper()
	dir := t.TempDir()
	for _, kind := range []string{"disk", "store"} {
		script := template.Must(template.ParseFiles(filepath.Join(here, "testdata", "released", kind+".txtar.tmpl")))
		for _, a := range archives {
			var text bytes.Buffer
			if err := script.Execute(&text, a); err != nil {
				t.Fatal(err)
			}

			path := filepath.Join(dir, "released_"+a.Commit+"_"+kind+".txtar")
			if err := os.WriteFile(path, text.Bytes(), 0o600); err != nil {
				t.Fatal(err)
			}
			paths = append(paths, path)
		}
	}
	return paths
}

func TestTheLastReleaseHasAnArchive(t *testing.T) {
	if got := archives[len(archives)-1].Commit; got != released.Last {
		t.Errorf("the last archive is that of %s, want %s: see the steps of a release in CONTRIBUTING.md", got, released.Last)
	}
}

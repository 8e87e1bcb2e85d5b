package images

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"rekindle/agent/host"
	"rekindle/agent/plan"
)

// fakeCtr is a ctr script that lists an image once its archive has been imported.
const fakeCtr = `#!/bin/sh
imported="$REKINDLE_ROOT/imported"
case "$2 $3 $4" in
"images import "*) echo "$@" >>"$imported" ;;
"images list --quiet") echo example.com/app:1 ;;
"images list ")
	echo REF TYPE DIGEST SIZE PLATFORMS LABELS
	if [ -e "$imported" ]; then echo example.com/app:1 manifest sha256:1 1 MiB linux/amd64 io.cri-containerd.pinned=pinned; fi ;;
*) echo "$@: unexpected" >&2; exit 1 ;;
esac
`

// A resync imports the images that containerd has lost and reports them as drift. It skips roles that import images themselves.
func TestLostImagesAreDrift(t *testing.T) {
	root := t.TempDir()
	for path, content := range map[string]string{
		Program:                          fakeCtr,
		Dir + "/app.tar":                 "layers",
		"/var/lib/rekindle/applied.json": `{"version":1,"assets":{"` + Dir + `/app.tar":{"sha256":"ab"}}}`,
	} {
		real := filepath.Join(root, path)
		if err := os.MkdirAll(filepath.Dir(real), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(real, []byte(content), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	reimport := func(units ...plan.Unit) string {
		t.Helper()
		imported, err := Reimport(t.Context(), host.New(root), &plan.Plan{Units: units}, nil)
		if err != nil {
			t.Fatal(err)
		}
		var changes []string
		for _, c := range imported {
			if !c.Drift {
				t.Errorf("no drift: %v", c)
			}
			changes = append(changes, c.String())
		}
		return strings.Join(changes, "; ")
	}
	builtin := plan.Unit{Name: importUnit, State: plan.Started}
	if got := reimport(plan.Unit{Name: "import-my-way.service", State: plan.Started}); got != "" {
		t.Errorf("without the unit: %s", got)
	}
	if got := reimport(builtin); !strings.Contains(got, Dir+"/app.tar") {
		t.Errorf("lost: %q", got)
	}
	if got := reimport(builtin); got != "" {
		t.Errorf("again: %s", got)
	}
	if err := os.Remove(filepath.Join(root, "imported")); err != nil {
		t.Fatal(err)
	}
	if got := reimport(builtin); !strings.Contains(got, Dir+"/app.tar") {
		t.Errorf("lost again: %q", got)
	}
}

package tiers

import (
	"os"
	"os/exec"
	"strings"
	"testing"

	"rekindle/internal/needs"
)

// describe returns what Go's test cache would know about a new clone whose file "input" has a text.
func describe(t *testing.T, text string) string {
	t.Helper()
	r := newRepository(t)
	r.write("test/tools/tiers/samepath.sh", read(t, "samepath.sh"))
	r.write("deleted", "")
	r.commit()
	r.want(0, "rm deleted")
	r.write("input", text)
	r.write("out/ignored", r.dir)

	cmd := exec.CommandContext(t.Context(), "bash", "test/tools/tiers/samepath.sh", "sh", "-c", `find "$PWD" -printf '%p %s %m %T@\n' | sort`)
	cmd.Dir, cmd.Env = r.dir, []string{"PATH=" + os.Getenv("PATH"), "HOME=" + r.dir}
	out, err := cmd.CombinedOutput()
	if err != nil || !strings.Contains(string(out), "/input ") {
		t.Fatalf("got %v and this list, want one with the file input:\n%s", err, out)
	}
	return string(out)
}

func TestCopiesDifferOnlyByContent(t *testing.T) {
	needs.Root(t)
	first := describe(t, "one")
	if again := describe(t, "one"); again != first {
		t.Errorf("two clones with the same files differ:\n%s\n%s", first, again)
	}
	if changed := describe(t, "two"); changed == first {
		t.Errorf("a changed file of the same size does not show:\n%s", changed)
	}
}

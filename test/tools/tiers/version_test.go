package tiers

import (
	"os"
	"os/exec"
	"strings"
	"testing"

	"rekindle/internal/released"
)

// The last release, commits, a tag and an unpacked archive. dpkg's and rpm's order is that of `sort -V` for these versions.
func TestLaterVersionsSortHigher(t *testing.T) {
	const script = `mkdir "$0/release"; cp ../../../release/version.sh "$0/release"; cd "$0"; git init -q
commit() { echo $1 >VERSION; git add .; GIT_COMMITTER_DATE=$2 git -c user.name=a -c user.email=a commit -q --allow-empty -m a; }
{
  echo "$1"
  commit 0.9.0 2027-01-02T12:00:00+08:00; release/version.sh
  commit 0.9.0 2027-01-02T05:00:00+00:00; release/version.sh
  commit 0.10.0 2027-01-03T05:00:00+00:00; git tag v0.10.0; release/version.sh
  commit 0.10.0 2027-01-04T05:00:00+00:00; release/version.sh
  rm -rf .git; echo 0.11.0 >VERSION; release/version.sh
} >../versions
cat ../versions; sort -Vcu ../versions`
	cmd := exec.CommandContext(t.Context(), "sh", "-ec", script, t.TempDir(), released.LastVersion)
	cmd.Env = []string{"PATH=" + os.Getenv("PATH")}
	out, err := cmd.CombinedOutput()
	if err != nil || !strings.Contains(string(out), "\n0.10.0\n0.10.0+20270104050000.g") {
		t.Errorf("got %v and these versions, want them rising, with a plain 0.10.0:\n%s", err, out)
	}
}

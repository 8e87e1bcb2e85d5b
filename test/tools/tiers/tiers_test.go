// Package tiers tests the scripts behind `make test-all`, `make test-gate` and `make test-release`,
// and that the tiers leave no test out. It also tests the script behind `make cluster-down`.
package tiers

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// makefile has targets that note their runs in out/ran. "left" and "right" wait for each other.
const makefile = `build:
good:
	@echo good >>out/ran
bad:
	@echo bad >>out/ran; echo the cause; test -e out/mended
editing:
	@echo editing >>out/ran; touch edited
clean:
	@rm -r out/results
again:
	@bash test/tools/tiers/run.sh good
inputs-keyed:
	@bash test/tools/tiers/inputs.sh subject
keyed:
	@echo keyed >>out/ran; test ! -e out/broken
skipping:
	@echo '=== SKIP: pkg TestRoot (0.00s)'
left:
	@touch out/left; timeout 20 sh -c 'until [ -e out/right ]; do sleep 0.01; done'
right:
	@touch out/right; timeout 20 sh -c 'until [ -e out/left ]; do sleep 0.01; done'
`

// repository is a git repository with run.sh and the makefile above.
type repository struct {
	*testing.T
	dir string
}

func newRepository(t *testing.T) repository {
	r := repository{t, t.TempDir()}
	r.write("Makefile", makefile)
	r.write(".gitignore", "/out/\n/.cache/\n")
	r.write(".config/go/telemetry/mode", "off") // otherwise go leaves a process behind that writes here
	r.write("test/tools/tiers/run.sh", read(t, "run.sh"))
	r.write("test/tools/tiers/shard.sh", read(t, "shard.sh"))
	r.write("test/tools/tiers/inputs.sh", read(t, "inputs.sh"))
	r.want(0, "git init -q")
	r.commit()
	return r
}

func (r repository) write(name, text string) {
	r.Helper()
	path := filepath.Join(r.dir, name)
	err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, []byte(text), 0o644))
	if err != nil {
		r.Fatal(err)
	}
}

func (r repository) commit() {
	r.want(0, "git add . && git -c user.name=a -c user.email=a@example.com commit -q --allow-empty -m a")
}

// want runs a shell command, checks its exit code, and checks that its output matches each pattern.
func (r repository) want(code int, command string, patterns ...string) {
	r.Helper()
	cmd := exec.CommandContext(r.Context(), "sh", "-c", command)
	cmd.Dir, cmd.Env = r.dir, []string{"PATH=" + os.Getenv("PATH"), "HOME=" + r.dir}
	out, err := cmd.CombinedOutput()
	if got := cmd.ProcessState.ExitCode(); got != code {
		r.Fatalf("%s: exit code %d (%v), want %d:\n%s", command, got, err, code, out)
	}

	for _, pattern := range patterns {
		if !regexp.MustCompile("(?m)" + pattern).Match(out) {
			r.Errorf("%s printed\n%s\nwant a match of %q", command, out, pattern)
		}
	}
}

// ran checks which targets have run since its last call.
func (r repository) ran(want ...string) {
	r.Helper()
	got := strings.Fields(read(r.T, filepath.Join(r.dir, "out/ran")))
	if !slices.Equal(got, want) {
		r.Errorf("ran %q, want %q", got, want)
	}
	r.write("out/ran", "")
}

func read(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

const run = "bash test/tools/tiers/run.sh "

func TestRunGoesOnAfterAFailure(t *testing.T) {
	r := newRepository(t)
	r.want(1, run+"bad good", `^bad +FAILED .*bad.log$`, `^good +passed`, `^the cause$`, `^1 passed, 1 failed$`)
	r.ran("bad", "good")
}

func TestRunResumesByCommit(t *testing.T) {
	r := newRepository(t)
	r.want(1, run+"--resume good bad")
	r.ran("good", "bad")

	r.write("out/mended", "")
	r.want(0, run+"--resume good bad", `^good +passed .*in an earlier run$`, `^2 passed, 0 failed$`)
	r.ran("bad")

	r.want(0, run+"good")
	r.ran("good")

	r.commit()
	r.want(0, run+"--resume good")
	r.ran("good")

	r.write("uncommitted", "")
	r.want(0, run+"--resume good")
	r.want(0, run+"--resume good")
	r.ran("good", "good")
}

func TestRunResumesByInputs(t *testing.T) {
	r := newRepository(t)
	r.write("go.mod", "module example\n")
	r.write("subject/subject.go", "package subject\n")
	r.write("subject/subject_test.go", "package subject\n\nimport _ \"example/imported\"\n")
	r.write("imported/imported.go", "package imported\n")
	r.commit()
	r.want(0, run+"--resume keyed")
	r.ran("keyed")

	for _, c := range []struct {
		changed string
		ran     []string
	}{{"other/other.go", nil}, {"subject/testdata/input", []string{"keyed"}}, {"imported/imported.go", []string{"keyed"}}} {
		r.write(c.changed, "package imported // changed\n")
		r.commit()
		r.want(0, run+"--resume keyed", `^keyed +passed`)
		r.ran(c.ran...)
	}

	r.want(1, "touch out/broken; "+run+"keyed")
	r.commit()
	r.want(1, run+"--resume keyed")
}

// A target without a digest would silently run on every commit.
func TestEachListOfInputsHasADigest(t *testing.T) {
	makefile := read(t, "../../../Makefile")
	for _, match := range regexp.MustCompile(`(?m)^INPUTS\.(\S+) +:= (.*)`).FindAllStringSubmatch(makefile, -1) {
		if !strings.Contains(makefile, "\n"+match[1]+":") {
			t.Errorf("the Makefile has inputs of %s, but no such target", match[1])
		}
		for path := range strings.FieldsSeq(match[2]) {
			if _, err := os.Stat("../../../" + path); err != nil {
				t.Errorf("inputs of %s: %v", match[1], err)
			}
		}
	}
}

func TestRunForgetsAPassAfterAFailure(t *testing.T) {
	r := newRepository(t)
	r.write("out/mended", "")
	r.want(0, run+"bad")
	r.want(1, "rm out/mended; "+run+"bad")
	r.want(1, run+"--resume bad")
}

// A pass counts only for the files and the settings with which it was reached.
func TestRunKeepsNoDoubtfulPass(t *testing.T) {
	r := newRepository(t)
	r.want(1, "MAKEFLAGS=i "+run+"--resume bad")
	r.ran("bad")

	r.want(0, `MAKEFLAGS=' -- FOCUS=x TARGETS=a\ b' `+run+"--resume good")
	r.want(0, `MAKEFLAGS=' -- TARGETS=a\ b' `+run+"--resume good")
	r.want(0, run+"--resume good")
	r.ran("good", "good")

	r.want(0, run+"--resume editing && rm edited", `files have changed`)
	r.want(0, run+"--resume editing && rm edited")
	r.ran("editing", "editing")
}

func TestRunRemembersAFailureWhoseLogIsDeleted(t *testing.T) {
	newRepository(t).want(1, run+"bad clean", `^failed: bad$`)
}

func TestRunIsNotMisledByAnotherRun(t *testing.T) {
	r := newRepository(t)
	r.write("uncommitted", "")
	r.want(1, run+"bad again", `^the cause$`, `^1 passed, 1 failed$`)
}

func TestRunSideBySide(t *testing.T) {
	newRepository(t).want(0, run+"left+right", `^2 passed, 0 failed$`)
}

func TestRunInShards(t *testing.T) {
	r := newRepository(t)
	r.write("out/mended", "")
	const targets = " good:1 bad:~5 skipping:2 test-rights"
	r.want(0, "MAKEFLAGS=' -- SHARD=1/2' "+run+"--resume --shard 1/2"+targets, `^1 passed`)
	r.ran("bad")
	r.want(0, "MAKEFLAGS=' -- SHARD=2/2' "+run+"--resume --shard 2/2"+targets, `^good +passed .* s of processor time$`, `^2 passed`)
	r.ran("good")

	r.want(0, run+"--resume good bad", `^bad +passed .*in an earlier run$`)
	r.ran()
	r.want(0, run+"--shard 2/2 good bad", `^bad +passed`, `^1 passed`)
	r.want(2, run+"--shard 3/2 good", `write a shard as in`)
}

func TestRunNamesSkippedTests(t *testing.T) {
	newRepository(t).want(0, run+"skipping", `^skipped in skipping: pkg TestRoot$`)
}

func TestRunRefusesUnknownTargetsFirst(t *testing.T) {
	r := newRepository(t)
	r.write("out/ran", "")
	r.want(2, run+"good goood", `there is no target goood`)
	r.want(2, run+"good good,bad", `write TARGET or`)
	r.ran()
}

// dryRun returns the commands that the project's Makefile would run for a target.
func dryRun(t *testing.T, target string) string {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), "make", "--dry-run", "--directory", "../../..", target)
	cmd.Env = []string{"PATH=" + os.Getenv("PATH")}
	out, err := cmd.Output()
	if err != nil {
		t.Fatal(err)
	}
	return string(out)
}

// groupsOf returns the groups that a tier gives to run.sh, with their minutes.
func groupsOf(t *testing.T, tier string) []string {
	t.Helper()
	call := regexp.MustCompile(`test/tools/tiers/run\.sh (?:--resume )?(.+)`).FindStringSubmatch(dryRun(t, tier))
	if call == nil {
		t.Fatalf("make %s does not call test/tools/tiers/run.sh", tier)
	}
	return strings.Fields(call[1])
}

func targetsOf(groups []string) (targets []string) {
	for _, group := range groups {
		names, _, _ := strings.Cut(group, ":")
		targets = append(targets, strings.Split(names, "+")...)
	}
	return targets
}

func TestShardsAreShortAndCoverTheRelease(t *testing.T) {
	const shards, mostMinutes = 9, 90 // as docs/dev/tests.md says
	release, gate := groupsOf(t, "test-release"), groupsOf(t, "test-gate")

	covered := []string{"test-rights"}
	for i := range shards {
		args := append([]string{"shard.sh", strconv.Itoa(i + 1), strconv.Itoa(shards)}, release...)
		out, err := exec.CommandContext(t.Context(), "bash", args...).Output()
		if err != nil {
			t.Fatal(err)
		}

		sum, groups := 0, strings.Fields(string(out))
		for _, group := range groups {
			_, text, _ := strings.Cut(group, ":")
			minutes, err := strconv.Atoi(strings.TrimPrefix(text, "~"))
			if err != nil && !slices.Contains(gate, group) {
				t.Errorf("%s has no minutes: write them as in %[1]s:5", group)
			}
			sum += minutes
		}
		if sum > mostMinutes {
			t.Errorf("shard %d takes %d minutes, want at most %d: %s", i+1, sum, mostMinutes, groups)
		}
		covered = append(covered, targetsOf(groups)...)
	}

	slices.Sort(covered)
	if want := slices.Compact(slices.Sorted(slices.Values(targetsOf(release)))); !slices.Equal(covered, want) {
		t.Errorf("the shards have %s, want each of %s once", covered, want)
	}
}

// A variable of the Makefile must not set an option that is meant for the command line, such as ALL.
func TestOptionsAreUnset(t *testing.T) {
	makefile := read(t, "../../../Makefile")
	options := regexp.MustCompile(`\$\((?:if|or) \$\(([A-Z_]+)\),`).FindAllStringSubmatch(makefile, -1)
	if len(options) < 10 {
		t.Fatalf("found %d options in the Makefile, want at least 10", len(options))
	}

	for _, match := range options {
		if regexp.MustCompile(`(?m)^` + match[1] + ` *[:?]?=`).MatchString(makefile) {
			t.Errorf("the Makefile sets the option %s, want another name for its variable", match[1])
		}
	}
}

// A test that no tier runs stops working unnoticed.
func TestReleaseHasEveryTarget(t *testing.T) {
	// The tiers themselves, the parts of test-thorough and test-long, and test-vm, which runs as test-power-cut.
	exempt := []string{"test-all", "test-gate", "test-release", "test-race", "test-scripts", "test-simulations", "test-vm", "test-ecosystem"}

	release := targetsOf(groupsOf(t, "test-release"))

	help, err := exec.CommandContext(t.Context(), "make", "--directory", "../../..", "help-all").Output()
	if err != nil {
		t.Fatal(err)
	}
	targets := regexp.MustCompile(`(?m)^(?:  )?(test-[a-z0-9-]+)[: ]`).FindAllStringSubmatch(read(t, "../../../Makefile")+string(help), -1)
	if len(targets) < 20 {
		t.Fatalf("found %d test targets in the Makefile, want at least 20", len(targets))
	}
	for _, match := range targets {
		if target := match[1]; !slices.Contains(release, target) && !slices.Contains(exempt, target) {
			t.Errorf("make test-release does not run %s: add it to RELEASE in the Makefile", target)
		}
	}
}

// test-rights reads the calls of the targets before it, and any target may be the only one that uses a permission.
func TestReleaseChecksTheRightsLast(t *testing.T) {
	groups := groupsOf(t, "test-release")
	if last := groups[len(groups)-1]; last != "test-rights" {
		t.Errorf("make test-release ends with %s, want test-rights: move it to the end of RELEASE in the Makefile", last)
	}
}

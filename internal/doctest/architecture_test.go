package doctest

import (
	"io/fs"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// foldersOf returns the folders of a directory as the architecture's table orders them, the lowest first.
func foldersOf(t *testing.T, dir string) (all []string) {
	t.Helper()
	_, table, _ := strings.Cut(Read(t, "dev/architecture.md"), "| folders of `"+dir+"/` |")
	table, _, _ = strings.Cut(table, "\n\n")

	for _, row := range slices.Backward(strings.Split(table, "\n")[2:]) {
		for name := range strings.SplitSeq(strings.Split(row, "|")[1], ",") {
			all = append(all, dir+"/"+strings.Trim(name, " `"))
		}
	}
	return all
}

func TestEveryFolderIsListed(t *testing.T) {
	for _, dir := range []string{"agent", "operator"} {
		entries, err := fs.ReadDir(repo, dir)
		if err != nil {
			t.Fatal(err)
		}

		var got []string
		for _, entry := range entries {
			if entry.IsDir() {
				got = append(got, dir+"/"+entry.Name())
			}
		}
		if want := slices.Sorted(slices.Values(foldersOf(t, dir))); !slices.Equal(got, want) {
			t.Errorf("got the folders %v, but docs/dev/architecture.md has %v", got, want)
		}
	}
}

func TestImportsPointDown(t *testing.T) {
	order := slices.Concat([]string{"internal"}, foldersOf(t, "agent"), []string{"agent"}, foldersOf(t, "operator"))
	rank := func(pkg string) int {
		for pkg != "." && !slices.Contains(order, pkg) {
			pkg = path.Dir(pkg)
		}
		return slices.Index(order, pkg)
	}

	imports := regexp.MustCompile(`(?m)"rekindle/((?:agent|operator)[\w/]*)"$`)
	forTests := regexp.MustCompile(`_test\.go$|test/`)
	for file, text := range sources(t, ".go") {
		own := rank(path.Dir(file))
		if own < 0 || forTests.MatchString(file) {
			continue
		}
		for _, m := range imports.FindAllStringSubmatch(text, -1) {
			if rank(m[1]) > own {
				t.Errorf("%s imports %s, which stands above it in docs/dev/architecture.md", file, m[1])
			}
		}
	}
}

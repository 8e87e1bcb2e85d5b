package doctest

import (
	"path"
	"regexp"
	"strings"
	"testing"
)

// layers returns the row of each package in the architecture's table, from 1.
func layers(t *testing.T) map[string]int {
	t.Helper()
	_, table, _ := strings.Cut(Read(t, "dev/architecture.md"), "| layer |")
	table, _, _ = strings.Cut(table, "\n\n")

	rows := map[string]int{}
	for i, row := range strings.Split(table, "\n")[2:] {
		for name := range strings.SplitSeq(strings.Split(row, "|")[2], ",") {
			name = strings.Trim(name, " `")
			if rows["agent"] > 0 {
				name = "agent/" + name
			}
			if err := resolve(name); err != nil {
				t.Error(err)
			}
			rows[name] = i + 1
		}
	}
	return rows
}

func TestLayers(t *testing.T) {
	rows := layers(t)
	layer := func(pkg string) int {
		for rows[pkg] == 0 && path.Dir(pkg) != "agent" && pkg != "." {
			pkg = path.Dir(pkg)
		}
		return rows[pkg]
	}

	imports := regexp.MustCompile(`(?m)"rekindle/((?:agent|operator)[\w/]*)"$`)
	forTests := regexp.MustCompile(`_test\.go$|test/`)
	for file, text := range sources(t, ".go") {
		for _, m := range imports.FindAllStringSubmatch(text, -1) {
			if !forTests.MatchString(file) && layer(m[1]) < layer(path.Dir(file)) {
				t.Errorf("%s imports %s, which docs/dev/architecture.md has in a higher layer or not at all", file, m[1])
			}
		}
	}
}

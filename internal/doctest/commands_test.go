package doctest

import (
	"path"
	"regexp"
	"strings"
	"testing"
)

// A script or a test on real Kubernetes runs each of rekindle's commands in the guides and tutorials.
func TestEveryCommandIsFollowed(t *testing.T) {
	follows := regexp.MustCompile(`(?m)^(?:\[\S+\] )*follow (\S+) '((?:[^'\n]|'')*)'|\.follow(?:On)?\((?:\w+, )?"([^"]+)", "([^"]+)"`)
	followed := map[[2]string]bool{}
	for file, text := range sources(t, ".txtar", ".go") {
		for _, m := range follows.FindAllStringSubmatch(text, -1) {
			page := m[1] + m[3] + ".md"
			command, err := Command(page, strings.ReplaceAll(m[2], "''", "'")+m[4])
			if err != nil {
				t.Errorf("%s: %v", file, err)
			}
			followed[[2]string{page, command}] = true
		}
	}

	ours := regexp.MustCompile(`(^|sudo |[|;&(] ?|=\S+ |bin/)rekindle [a-z]`)
	for file := range sources(t, ".md") {
		if dir := path.Dir(file); dir != "docs/guides" && dir != "docs/tutorials" {
			continue
		}
		page := strings.TrimPrefix(file, "docs/")
		commands, err := Commands(page)
		if err != nil {
			t.Fatal(err)
		}
		for _, command := range commands {
			if ours.MatchString(command) && !followed[[2]string{page, command}] {
				t.Errorf("%s: no test runs `%s`; follow it in a script of test/scripts", file, command)
			}
		}
	}
}

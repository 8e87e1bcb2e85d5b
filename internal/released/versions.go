package released

import (
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/util/version"
)

// releases has the commit of each release, oldest first. The first three have no version but their hash.
var releases = []struct{ commit, version string }{
	{commit: "1dc4a70"},
	{commit: "a5a9b47a"},
	{commit: "2c209649"},
	{commit: "a1f26e04", version: "0.1.0"},
	{commit: "8a08fb7f", version: "0.2.0"},
}

// IsOlder reports whether one version of rekindle is known to be older than another. A build between releases adds its commit's time
// to the last release (release/version.sh). A bare hash is older than any version with numbers.
func IsOlder(a, b string) bool {
	numbersA, errA := version.ParseGeneric(a)
	numbersB, errB := version.ParseGeneric(b)
	switch {
	case errA != nil || errB != nil:
		return errB == nil
	case !numbersA.EqualTo(numbersB):
		return numbersA.LessThan(numbersB)
	}

	build := func(v string) string { return strings.TrimSuffix(strings.TrimLeft(v, "v.0123456789"), "-dirty") }
	return build(a) < build(b)
}

// HasSetting reports whether an agent is known to have a field of the configuration, as config.Paths names it. A build between
// releases counts as the release before it.
func HasSetting(agent, field string) bool {
	commit := releases[0].commit
	for _, r := range releases {
		if strings.Contains(agent, r.commit[:7]) || r.version != "" && !IsOlder(agent, r.version) {
			commit = r.commit
		}
	}

	list, _ := lists.ReadFile("testdata/" + commit + ".txt") // a test checks that it exists
	return slices.ContainsFunc([]string{" ", ".", "["}, func(end string) bool {
		return strings.Contains(string(list), "\nconfiguration field: "+field+end)
	})
}

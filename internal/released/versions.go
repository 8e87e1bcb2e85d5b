package released

import (
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/util/version"
)

// Last is the commit of the last release, and LastVersion is its version. Its agents run beside this tree's, and every test of an
// upgrade starts from it. The Makefile reads the line of Last.
const (
	Last        = "8a08fb7f"
	LastVersion = "0.2.0"
)

// firstVersion is that of the first release with numbers. Test builds have 0.0.0.
const firstVersion = "0.1.0"

// hashes are the versions of the releases before firstVersion, and that of firstVersion after `go install`.
var hashes = []string{"1dc4a70", "a5a9b47", "2c20964", "a1f26e0"}

// IsUnsupported reports whether an agent's version is known to be older than the last release. A development build may have any
// other hash, or no version, and does not count.
func IsUnsupported(agent string) bool {
	if slices.ContainsFunc(hashes, func(hash string) bool { return strings.HasPrefix(agent, hash) }) {
		return true
	}
	return !IsOlder(agent, firstVersion) && IsOlder(agent, LastVersion)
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

// HasSetting reports whether the last release has a field of the configuration, as config.Paths names it.
func HasSetting(field string) bool {
	list := lastList()
	return slices.ContainsFunc([]string{" ", ".", "["}, func(end string) bool {
		return strings.Contains(list, "\nconfiguration field: "+field+end)
	})
}

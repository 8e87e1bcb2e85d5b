package watch

import (
	"slices"
	"strings"

	"rekindle/agent/health/readiness"
)

// diskErrors are the kernel's texts for a disk that is full or broken. Other programs pass these errors on only as text.
var diskErrors = []string{"no space left on device", "disk quota exceeded", "input/output error"}

// NamesDiskError reports whether a message names a full or broken disk.
func NamesDiskError(text string) bool {
	return slices.ContainsFunc(diskErrors, func(words string) bool { return strings.Contains(strings.ToLower(text), words) })
}

// HasMachineFault reports whether a fault of the machine may explain one of the failures.
func HasMachineFault(failures []readiness.Failure) bool {
	return slices.ContainsFunc(failures, func(f readiness.Failure) bool { return f.MachineFault || NamesDiskError(f.Why) })
}

// Components returns the names of the components that fail.
func Components(failures []readiness.Failure) (names []string) {
	for _, f := range failures {
		names = append(names, f.Component)
	}
	return names
}

// Without returns the failures of all other components than the named ones.
func Without(failures []readiness.Failure, names ...string) []readiness.Failure {
	return slices.DeleteFunc(slices.Clone(failures), func(f readiness.Failure) bool { return slices.Contains(names, f.Component) })
}

// Essential returns the failures that keep a node from being ready.
func Essential(failures []readiness.Failure) []readiness.Failure {
	return slices.DeleteFunc(slices.Clone(failures), func(f readiness.Failure) bool { return f.Minor })
}

// Certain returns the failures that waiting does not end.
func Certain(failures []readiness.Failure) []readiness.Failure {
	return slices.DeleteFunc(slices.Clone(failures), func(f readiness.Failure) bool { return !f.Certain })
}

// maxCauses limits how many failures Explain names.
const maxCauses = 3

// Explain returns the first failures as one line.
func Explain(failures []readiness.Failure) string {
	var texts []string
	for _, f := range failures[:min(len(failures), maxCauses)] {
		texts = append(texts, f.Component+": "+f.Why)
	}
	return strings.Join(texts, "; ")
}

// UnknownLast returns the failures in the same order, but with those last whose probes have no result.
func UnknownLast(failures []readiness.Failure) []readiness.Failure {
	var known, unknown []readiness.Failure
	for _, f := range failures {
		if f.Unknown {
			unknown = append(unknown, f)
		} else {
			known = append(known, f)
		}
	}
	return append(known, unknown...)
}

package config

import "fmt"

// The Kubernetes versions that the built-in roles are written and tested for. This is the only list of them.
//
// To add a minor: change these, regenerate agent/plan/flags.txt (see flaggen), operator/directory/lint/flags.txt (see flags.sh)
// and the tables in operator/directory/served (see the scripts there), and review agent/plan/check_version.go and coreDNSVersion.
const (
	OldestMinor, NewestMinor = 34, 38
	// ExampleVersion is a release of the newest minor that has one, for messages, new directories, and drafts that no node could boot from.
	ExampleVersion, ExampleMinor = "1.37.2", 37
)

// nextMinor is the only value of TryMinor that has an effect on this agent.
var nextMinor = fmt.Sprintf("1.%d", NewestMinor+1)

// Accepts reports whether this agent runs a minor of Kubernetes 1 with these settings.
func (k Kubernetes) Accepts(minor int) bool {
	if minor == NewestMinor+1 {
		return k.TryMinor == nextMinor
	}
	return minor >= OldestMinor && minor <= NewestMinor
}

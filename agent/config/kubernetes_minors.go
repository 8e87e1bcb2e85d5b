package config

import (
	"fmt"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/util/version"
)

// The Kubernetes versions that the built-in roles are written and tested for. This is the only list of them.
//
// To add a minor: change these and supportEnds, regenerate agent/plan/flags.txt (see flaggen), operator/directory/lint/flags.txt (see flags.sh)
// and the tables in agent/plan/served (see the scripts there), and review agent/plan/check_version.go and coreDNSVersion.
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

// MinorOf returns the minor of a version of Kubernetes such as 1.37, v1.37.3 or kube=1.37. It returns 0 for any other text.
func MinorOf(text string) int {
	v, err := version.ParseGeneric(strings.TrimPrefix(text, "kube="))
	if err != nil || v.Major() != 1 {
		return 0
	}
	return int(v.Minor())
}

// OnNodes returns the settings of a node without an API server, on which NodeVersion takes the place of Version.
func (k Kubernetes) OnNodes() Kubernetes {
	if k.NodeVersion != "" && MinorOf(k.NodeVersion) <= MinorOf(k.Version) {
		k.Version = k.NodeVersion
	}
	k.NodeVersion = ""
	return k
}

// supportEnds has the last day on which the Kubernetes project patches each minor (https://kubernetes.io/releases/).
var supportEnds = map[int]string{34: "2026-10-27", 35: "2027-02-28", 36: "2027-06-28", 37: "2027-10-28", 38: "2028-02-28"}

// SupportEnds returns the last day of a version's support, such as 2027-10-28, or "" if this release does not know it.
func SupportEnds(kubernetes string) string { return supportEnds[MinorOf(kubernetes)] }

// Support says in words when a version's support ends, or returns "".
func Support(kubernetes string, now time.Time) string {
	day, verb := SupportEnds(kubernetes), "ends"
	if day == "" {
		return ""
	}
	if day < now.UTC().Format(time.DateOnly) {
		verb = "ended"
	}
	return fmt.Sprintf("support for Kubernetes 1.%d %s on %s", MinorOf(kubernetes), verb, day)
}

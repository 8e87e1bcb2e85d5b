package prune

import (
	"maps"
	"regexp"
	"slices"
	"strconv"
	"time"

	"rekindle/agent/assets"
)

// neededAt returns the publications that can run the data of a backup. history has the newest first.
//
// One is the publication that was the newest at the time. But a pause or a refusal may have kept the cluster
// one minor version behind that, and an undo may have left it ahead. So the last publication of each such
// minor version counts too. This needs no permission to read a backup.
func neededAt(history []publication, taken time.Time) []string {
	at := slices.IndexFunc(history, func(e publication) bool { return !e.Time.After(taken) })
	if at < 0 { // the backup was imported
		at = len(history) - 1
	}

	ids, seen := []string{history[at].ID}, maps.Clone(history[at].minors)
	lowest := map[string]int{}
	for m := range seen {
		if known, ok := lowest[m.program]; !ok || m.number < known {
			lowest[m.program] = m.number
		}
	}

	for _, e := range history[at+1:] {
		for m := range e.minors {
			if !seen[m] && m.number >= lowest[m.program]-1 {
				ids, seen[m] = append(ids, e.ID), true
			}
		}
	}
	return ids
}

// minor is a minor version of a program that writes the cluster's data.
type minor struct {
	program string // with its major version
	number  int
}

var versioned = regexp.MustCompile(`^((?:kubernetes|etcd-release)/v\d+)\.(\d{1,4})\.`)

func minorsOf(e assets.Entry) map[minor]bool {
	all := map[minor]bool{}
	for _, o := range e.Objects {
		if match := versioned.FindStringSubmatch(o.Path); match != nil {
			number, _ := strconv.Atoi(match[2]) // the pattern allows only digits
			all[minor{program: match[1], number: number}] = true
		}
	}
	return all
}

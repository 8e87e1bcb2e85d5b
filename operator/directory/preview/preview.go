// Package preview says what publishing a directory would change, and objects to a directory that is probably the wrong one.
package preview

import (
	"errors"
	"strings"

	"rekindle/agent/images/catalog"
	"rekindle/operator/directory"
)

// Changes is the difference between a publication and the next one.
type Changes struct {
	Settings []Change `json:"settings"`
	Files    []Change `json:"files"`
	Images   []Change `json:"images"`
	Addons   []Change `json:"addons"`
	Nodes    []Effect `json:"nodes"`
	// Final are the changes that an undo does not take back.
	Final []string `json:"cannotBeUndone"`
	// Immutable are the changes of add-ons that the API server will refuse, each with what to do.
	Immutable []string `json:"apiServerWillRefuse"`
	// Upgrade says what a minor upgrade of Kubernetes means for the running cluster. What needs attention begins with "!".
	Upgrade []string `json:"upgrade,omitempty"`
}

// Compare returns the changes from was to next. Both need their digests. Only Upgrade is nil. With an error the changes are incomplete,
// because a part of was cannot be read.
func Compare(was, next directory.Content) (Changes, error) {
	ofSettings := settings(was, next) // first, because it learns the secrets that the add-ons may repeat
	ofAddons, unread := addonChanges(was, next)
	if err := was.Config("", "").Problems.Err(); err != nil {
		unread = errors.Join(err, unread)
	}

	return Changes{
		Settings: append([]Change{}, ofSettings...),
		Files:    append([]Change{}, files(was, next)...),
		Images:   append([]Change{}, images(was, next)...),
		Addons:   append([]Change{}, ofAddons.Addons...),
		Nodes:    append([]Effect{}, nodes(was, next)...),
		Final:    append(append([]string{}, finalSettings(was, next)...), ofAddons.Final...),

		Immutable: append([]string{}, ofAddons.Immutable...),
	}, unread
}

// Empty reports whether nothing changes, apart from comments and layout.
func (c Changes) Empty() bool {
	return len(c.Settings)+len(c.Files)+len(c.Images)+len(c.Addons)+len(c.Nodes) == 0
}

// files lists the changed roles, programs and archives of images.
func files(was, next directory.Content) (all []Change) {
	for _, path := range differing(was.Digests, next.Digests) {
		if path != directory.ClusterFile && !strings.HasPrefix(path, "addons/") && !strings.HasPrefix(path, catalog.Dir+"/") {
			all = append(all, Change{Action: actionOf(was.Digests, next.Digests, path), Name: path})
		}
	}
	return deletionsFirst(all)
}

// images lists the changed names in the store's registry.
func images(was, next directory.Content) (all []Change) {
	old, now := was.Tags(), next.Tags()
	for _, name := range differing(old, now) {
		change := Change{Action: actionOf(old, now, name), Name: name}
		if change.Action == Changed {
			change.Note = "moves from " + shortDigest(string(old[name])) + " to " + shortDigest(string(now[name])) + ", in each node's turn"
		}
		all = append(all, change)
	}
	return deletionsFirst(all)
}

func shortDigest(digest string) string { return digest[:min(len(digest), len("sha256:")+12)] }

package admin

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"rekindle/agent/assets"
	"rekindle/agent/images/catalog"
	"rekindle/agent/rollout/record"
	"rekindle/agent/store"
	"rekindle/internal/human"
)

// minPrefix is the length of the shortest ID prefix. A shorter one could be a mistyped serial.
const minPrefix = 6

// ErrUnknown means that the history does not have the publication that was asked for.
var ErrUnknown = errors.New("`rekindle rollout history` lists the publications")

// Past is one row of `rekindle rollout history`. Its comments become docs/reference/cluster-status.md, and fields are
// only ever added.
type Past struct {
	assets.Publication
	assets.Origin
	Publisher string             `json:"publisher,omitempty"` // who has put it into the store; for a bundle, that may be another than `author`
	Made      time.Time          `json:"made,omitzero"`       // when its bundle was made; absent if it has come without one
	Repeats   assets.Publication `json:"repeats,omitzero"`    // the publication that `undo` or `retry` repeated
	Changed   []string           `json:"changed"`             // the paths that differ from the one before; null without one
	Missing   bool               `json:"missing,omitempty"`   // the store no longer has its manifest
	Stable    []string           `json:"stable"`              // the roles for which it is stable now
	WasStable bool               `json:"wasStable"`           // it has been stable for all nodes; known only for recent ones
	Refusals  []Refusal          `json:"refusals"`            // why nodes went back from it
}

// History returns up to limit publications, newest first.
func (s State) History(ctx context.Context, limit int) ([]Past, error) {
	entries, err := s.walk(ctx, func(entries []entry) bool { return len(entries) > limit })
	if err != nil {
		return nil, err
	}

	rows := []Past{}
	for i, e := range entries[:min(limit, len(entries))] {
		row := Past{Publication: e.Publication, Origin: e.Origin, Missing: e.missing, Stable: []string{}, Refusals: s.refusals(e.Short())}
		row.WasStable = s.WasStable(e.Publication)
		if e.Bundled {
			row.Made = e.Time
		}
		if row.Time, row.Publisher, err = e.Published(ctx, s.Store); err != nil {
			return nil, err
		}
		if i+1 < len(entries) && !e.missing && !entries[i+1].missing {
			row.Changed = changedPaths(e.Entry, entries[i+1].Entry)
		}
		if e.Repeats != "" {
			repeated, err := s.read(ctx, e.Repeats)
			if err != nil {
				return nil, err
			}
			row.Repeats = repeated.Publication
		}
		for _, name := range slices.Sorted(maps.Keys(s.Record.Roles)) {
			if s.Record.Roles[name].Stable == e.Short() {
				row.Stable = append(row.Stable, human.OneLine(name))
			}
		}
		rows = append(rows, row)
	}
	return rows, nil
}

// Find returns the publication with this serial or ID prefix. For "" it returns the one that an undo goes back to.
func (s State) Find(ctx context.Context, name string) (assets.Entry, error) {
	if name == "" {
		return s.undoTarget(ctx)
	}

	hasSerial := func(e entry) bool { return e.Serial > 0 && strconv.Itoa(e.Serial) == name }
	hasPrefix := func(e entry) bool { return len(name) >= minPrefix && strings.HasPrefix(e.ID, name) }
	entries, err := s.walk(ctx, func(entries []entry) bool {
		last := entries[len(entries)-1]
		return hasSerial(last) || hasPrefix(last) && len(name) >= len(last.Short())
	})
	if err != nil {
		return assets.Entry{}, err
	}

	entries = slices.DeleteFunc(entries, func(e entry) bool { return !hasSerial(e) && !hasPrefix(e) })
	if _, err := strconv.Atoi(name); err == nil && len(entries) == 0 && len(name) < minPrefix {
		return assets.Entry{}, fmt.Errorf("no publication has the serial %s; %w", name, ErrUnknown)
	}
	if len(entries) != 1 {
		return assets.Entry{}, fmt.Errorf("%q matches %d publications: give a serial, or at least %d digits of an ID; %w",
			name, len(entries), minPrefix, ErrUnknown)
	}
	return entries[0].stored()
}

// entry is a publication of the history.
type entry struct {
	assets.Entry
	missing bool // the store does not have its manifest
}

func (e entry) stored() (assets.Entry, error) {
	if e.missing {
		return assets.Entry{}, fmt.Errorf("the store no longer has the manifest of publication %s; %w", e.Publication, ErrUnknown)
	}
	return e.Entry, nil
}

// read returns a publication. The record adds what the manifest does not say.
func (s State) read(ctx context.Context, id string) (entry, error) {
	e, err := assets.ReadEntry(ctx, s.Store, id)
	if err != nil && !errors.Is(err, store.ErrAbsent) {
		return entry{}, err
	}

	e.ID = id
	if at := s.position(id); at >= 0 && e.Serial == 0 {
		e.Publication = s.Record.Publications[at].Publication
	}
	return entry{Entry: e, missing: err != nil}, nil
}

// walk reads publications, newest first, until it has enough. It follows each manifest to the one that it replaced. The record fills
// the gaps that a manifest without a serial leaves, or an old one that was put back.
func (s State) walk(ctx context.Context, enough func([]entry) bool) (entries []entry, err error) {
	id, unread := s.Newest.ID, s.Record.Publications
	visited := map[string]bool{"": true}
	for {
		unread = slices.DeleteFunc(slices.Clone(unread), func(p record.Listed) bool { return visited[p.ID] })
		if len(unread) > 0 && (visited[id] || s.position(id) >= 0) {
			id = unread[len(unread)-1].ID
		}
		if visited[id] {
			return entries, nil
		}

		e, err := s.read(ctx, id)
		if err != nil {
			return nil, err
		}
		entries, visited[id], id = append(entries, e), true, e.Previous
		if enough(entries) {
			return entries, nil
		}
	}
}

// changedPaths returns the sorted paths of the files that differ between two publications, or are in only one.
func changedPaths(a, b assets.Entry) []string {
	digests := map[string]string{}
	for _, o := range slices.Concat(a.Objects, b.Objects) {
		if digests[o.Path] == o.SHA256 {
			delete(digests, o.Path)
		} else {
			digests[o.Path] = o.SHA256
		}
	}
	maps.DeleteFunc(digests, func(path, _ string) bool { // an image's name stands for its blobs
		return strings.HasPrefix(path, catalog.Dir+"/") && !strings.HasPrefix(path, catalog.Tags)
	})
	return append([]string{}, slices.Sorted(maps.Keys(digests))...)
}

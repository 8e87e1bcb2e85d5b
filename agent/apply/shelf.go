package apply

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path"
	"slices"

	"rekindle/agent/plan"
)

// shelf holds entries of the file system as they were before an apply changed them. Its index is a file beside the record, which
// exists only while the shelf holds something.
type shelf struct {
	host    Host
	name    string
	entries map[string]kept // by path
	saved   map[string]kept // the index on the disk
}

// kept is what was at a path.
type kept struct {
	Kind string    `json:"kind,omitempty"`
	Mode plan.Mode `json:"mode,omitempty"`
	Link string    `json:"link,omitempty"` // what Host.Keep returned; a directory needs none

	// These describe an original.
	Added   bool `json:"added,omitempty"`   // see pass.isAdded
	InPlace bool `json:"inPlace,omitempty"` // no apply has changed the path yet
	Lost    bool `json:"lost,omitempty"`    // the agent that changed the path kept nothing
}

func shelfPath(name string) string { return path.Join(path.Dir(RecordPath), name+".json") }

// readShelf reads an index. A damaged one is empty, because no apply could follow otherwise.
func readShelf(h Host, name string) (*shelf, error) {
	s := &shelf{host: h, name: name, entries: map[string]kept{}}
	data, err := h.Read(shelfPath(name))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}

	if json.Unmarshal(data, &s.saved) == nil {
		maps.Copy(s.entries, s.saved)
	}
	return s, nil
}

// save writes the index, if it has changed.
func (s *shelf) save(ctx context.Context) (err error) {
	index := shelfPath(s.name)
	switch {
	case maps.Equal(s.entries, s.saved):
		return nil
	case len(s.entries) == 0:
		err = errors.Join(s.host.Remove(index), s.host.Sync(ctx, path.Dir(index)))
	default:
		data, _ := json.MarshalIndent(s.entries, "", " ") // plain values cannot fail
		err = writeState(ctx, s.host, index, append(data, '\n'))
	}
	if err != nil {
		return fmt.Errorf("%s: %w", s.name, err)
	}

	s.saved = maps.Clone(s.entries)
	return nil
}

// paths returns the shelf's paths, children before parents.
func (s *shelf) paths() []string {
	paths := slices.Sorted(maps.Keys(s.entries))
	slices.Reverse(paths)
	return paths
}

// keep returns what is at a path now, and makes sure that it outlives a change. The caller enters it into the index.
func (s *shelf) keep(ctx context.Context, p string) (kept, error) {
	is, err := s.host.Stat(p)
	k := kept{Kind: is.Kind, Mode: is.Mode}
	isPlainDir := is.Kind == KindDir && is.Link == ""
	if err == nil && is.Kind != KindNone && !isPlainDir {
		k.Link, err = s.host.Keep(ctx, p, s.name)
	}
	return k, err
}

// putBack makes a path what it was.
func (s *shelf) putBack(ctx context.Context, p string) (changed bool, err error) {
	was := s.entries[p]
	is, err := s.host.Stat(p)
	if err != nil {
		return false, err
	}

	isPlainDir := is.Kind == KindDir && is.Link == ""
	switch {
	case was.Link != "":
		changed, err = s.host.PutBack(ctx, was.Link, p)
	case was.Kind == KindNone:
		changed, err = is.Kind != KindNone && (!isPlainDir || is.Empty), s.host.Remove(p)
	case !isPlainDir:
		changed, err = true, errors.Join(s.host.Remove(p), s.host.Mkdir(p, was.Mode))
	}
	if err != nil {
		return false, err
	}

	is, err = s.host.Stat(p) // a chmod has changed the kept file too
	if err != nil || is.Kind != was.Kind || is.Mode == was.Mode {
		return changed, err
	}
	return true, s.host.Chmod(p, was.Mode)
}

// drop forgets some paths. The index goes first, so it never names a link that is gone.
func (s *shelf) drop(ctx context.Context, paths ...string) error {
	var links []string
	for _, p := range paths {
		if link := s.entries[p].Link; link != "" {
			links = append(links, link)
		}
		delete(s.entries, p)
	}
	if err := s.save(ctx); err != nil {
		return err
	}

	var errs []error
	for _, link := range links {
		errs = append(errs, s.host.Remove(link), s.host.Remove(path.Dir(link)))
	}
	return errors.Join(errs...)
}

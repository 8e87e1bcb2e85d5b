package datadir

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"rekindle/internal/osfile"
)

const (
	whyName     = "why.txt"
	asideLayout = "20060102T150405Z"
	maxWhy      = 4 << 10
)

// SetAside moves a member's data and marker into a new directory aside-<time> in dir, and returns its path. It does not touch data.part.
// If there is no data it returns "", unless it completes an interrupted SetAside.
//
// The marker is copied before the data is renamed, and the original is removed afterwards. Inspect ignores a marker whose data has been
// set aside, so the rename is the atomic commit point. After an interruption, the next call finishes the remaining steps.
func SetAside(dir string, now time.Time, why string) (string, error) {
	path, err := (&mover{dir: dir}).setAside(now, why)
	if err != nil {
		return "", fmt.Errorf("etcd data in %s: set aside: %w", dir, err)
	}
	return path, nil
}

// Clear removes a data directory that holds only empty directories, to make way for new data. If there is any file, it removes nothing.
func Clear(dir string) error {
	empty, err := hasNoFiles(Data(dir))
	if err == nil && empty {
		err = os.RemoveAll(Data(dir))
	}
	if err != nil {
		return fmt.Errorf("etcd data in %s: clear: %w", dir, err)
	}
	return nil
}

// mover changes a directory in steps, so that tests can interrupt it before each one.
type mover struct {
	dir    string
	before func(step string) error // test hook; may be nil
}

// step is one change that the next depends on.
type step struct {
	name string
	do   func() error
}

func (m *mover) run(steps ...step) error {
	for _, s := range steps {
		if m.before != nil {
			if err := m.before(s.name); err != nil {
				return err
			}
		}
		if err := s.do(); err != nil {
			return err
		}
	}
	return nil
}

func (m *mover) setAside(now time.Time, why string) (aside string, err error) {
	there, err := exists(Data(m.dir))
	if err != nil {
		return "", err
	}
	if !there {
		return m.finish()
	}
	if err := stopped(Data(m.dir)); err != nil {
		return "", err
	}
	if err := m.tidy(); err != nil {
		return "", err
	}
	marker, err := readSmall(MarkerPath(m.dir), maxMarker)
	if err := ignoreAbsent(err); err != nil {
		return "", err
	}
	err = m.run(
		step{"make aside", func() (err error) { aside, err = makeAside(m.dir, now); return err }},
		step{"write why", func() error {
			return osfile.WriteDurably(filepath.Join(aside, whyName), fmt.Appendf(nil, "%.*s\n", maxWhy, why), 0o600)
		}},
		step{"copy marker", func() error {
			if marker == nil {
				return nil
			}
			return osfile.WriteDurably(MarkerPath(aside), marker, 0o600)
		}},
		step{"sync dir, with aside", func() error { return osfile.Sync(m.dir) }},
		step{"rename data", func() error { return os.Rename(Data(m.dir), Data(aside)) }},
		step{"sync aside, with the data", func() error { return osfile.Sync(aside) }},
		step{"sync dir, without the data", func() error { return osfile.Sync(m.dir) }},
	)
	if err != nil {
		return "", err
	}
	return aside, m.drop()
}

// finish completes a call that was interrupted after the rename.
func (m *mover) finish() (string, error) {
	stale, err := staleMarker(m.dir)
	if err != nil || !stale {
		return "", err
	}
	aside, err := newestAside(m.dir)
	if err != nil {
		return "", err
	}
	if err := m.run(step{"sync aside, with the data", func() error { return osfile.Sync(aside) }}); err != nil {
		return "", err
	}
	return aside, m.drop()
}

// drop removes the original marker after the data has been set aside.
func (m *mover) drop() error {
	return m.run(
		step{"remove marker", func() error { return ignoreAbsent(os.Remove(MarkerPath(m.dir))) }},
		step{"sync dir, without marker", func() error { return osfile.Sync(m.dir) }},
	)
}

// tidy removes the leftovers of calls that were interrupted before the rename: aside directories without data.
func (m *mover) tidy() error {
	names, err := asideNames(m.dir)
	if err != nil {
		return err
	}
	for _, name := range names {
		path := filepath.Join(m.dir, name)
		there, err := exists(Data(path))
		if err != nil {
			return err
		}
		if there {
			continue
		}
		if err := m.run(step{"tidy", func() error { return removeUnused(path) }}); err != nil {
			return err
		}
	}
	return nil
}

// removeUnused removes a directory that was prepared and not used, unless there is something in it that SetAside did not put there.
func removeUnused(path string) error {
	entries, err := os.ReadDir(path)
	if err != nil {
		return err
	}
	for _, e := range entries {
		if name := strings.TrimPrefix(e.Name(), "."); !strings.HasPrefix(name, whyName) && !strings.HasPrefix(name, markerName) {
			return nil
		}
	}
	return os.RemoveAll(path)
}

// makeAside creates a directory named after the time. The name sorts after all existing ones, even if the clock was set back.
func makeAside(dir string, now time.Time) (string, error) {
	names, err := asideNames(dir)
	if err != nil {
		return "", err
	}
	name := asidePrefix + now.UTC().Format(asideLayout)
	if len(names) > 0 && names[len(names)-1] >= name {
		stamp, count, _ := strings.Cut(strings.TrimPrefix(names[len(names)-1], asidePrefix), "-")
		n, _ := strconv.Atoi(count)
		name = fmt.Sprintf("%s%s-%04d", asidePrefix, stamp, n+1)
	}
	path := filepath.Join(dir, name)
	return path, os.Mkdir(path, 0o700)
}

// asideNames returns the directories that SetAside created, oldest first.
func asideNames(dir string) ([]string, error) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil, ignoreAbsent(err)
	}
	var names []string
	for _, e := range entries { // sorted by name, and so by time
		if _, ok := asideSince(e.Name()); ok && e.IsDir() {
			names = append(names, e.Name())
		}
	}
	return names, nil
}

func asideSince(name string) (time.Time, bool) {
	rest, ok := strings.CutPrefix(name, asidePrefix)
	if !ok {
		return time.Time{}, false
	}
	stamp, _, _ := strings.Cut(rest, "-")
	since, err := time.Parse(asideLayout, stamp)
	return since, err == nil
}

// newestAside returns the newest aside directory that contains data, or "" if there is none.
func newestAside(dir string) (string, error) {
	names, err := asideNames(dir)
	if err != nil {
		return "", err
	}
	for _, name := range slices.Backward(names) {
		path := filepath.Join(dir, name)
		if there, err := exists(Data(path)); there || err != nil {
			return path, err
		}
	}
	return "", nil
}

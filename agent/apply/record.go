package apply

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path"
	"time"

	"rekindle/agent/plan"
)

// RecordPath is where the engine keeps what it did to the machine.
const RecordPath = "/var/lib/rekindle/applied.json"

const recordVersion = 1

// record lists the paths that earlier applies own, so they can be removed when a plan drops them, and the digests that units run with.
// It is written before any change, and then includes the paths that are about to be owned.
type record struct {
	Version int `json:"version"`
	// InProgress is set while an apply runs. If the next apply finds it set, it cleans up and reloads systemd.
	InProgress bool                  `json:"cut,omitempty"`
	Dirs       map[string]ownedDir   `json:"dirs,omitempty"`
	Files      map[string]ownedFile  `json:"files,omitempty"`
	Assets     map[string]ownedAsset `json:"assets,omitempty"`
	Hosts      bool                  `json:"hosts,omitempty"` // lines in the hosts file
	Etcd       map[string]string     `json:"etcd,omitempty"`  // digest of the plan's member, by cluster
	Units      map[string]ownedUnit  `json:"units,omitempty"`
	// ImageUnits has what each unit was before a plan first named it.
	ImageUnits map[string]string `json:"imageUnits,omitempty"`
	// Reads has, for each unit that may restart without the lock, the added paths that it has been started with.
	Reads map[string][]string `json:"reads,omitempty"`
	// Staged are the paths that may have a temporary copy: KindFile, or KindDir for an archive. That does not make them the agent's.
	Staged map[string]string `json:"staged,omitempty"`
}

type ownedDir struct {
	Mode    plan.Mode `json:"mode"`
	Created bool      `json:"made,omitempty"` // by the engine, which then may remove it
}

type ownedFile struct {
	SHA256 string    `json:"sha256"`
	Mode   plan.Mode `json:"mode"`
	Source string    `json:"source,omitempty"` // see sourceOf
}

// sum returns the file's digest in the format of pass.sums.
func (f ownedFile) sum() string { return fmt.Sprintf("%s %04o", f.SHA256, uint32(f.Mode)) }

type ownedAsset struct {
	SHA256  string    `json:"sha256"`
	Mode    plan.Mode `json:"mode,omitempty"`
	Stamp   Stamp     `json:"stamp,omitzero"` // zero until the file is durable
	Archive bool      `json:"archive,omitempty"`
	// Entries are what an archive put below the directory, by relative path.
	Entries map[string]ownedEntry `json:"entries,omitempty"`
}

type ownedEntry struct {
	Kind  string    `json:"kind"`
	Mode  plan.Mode `json:"mode"`
	Link  string    `json:"link,omitempty"`
	Stamp Stamp     `json:"stamp,omitzero"`
}

type ownedUnit struct {
	Digest     string `json:"digest,omitempty"` // of its inputs at its last successful start; empty: start it again
	Definition string `json:"definition"`       // the part of the digest that a reload does not pick up
	Path       string `json:"path,omitempty"`   // its unit file, if the agent wrote it
}

func newRecord() *record {
	return &record{
		Version: recordVersion,
		Dirs:    map[string]ownedDir{},
		Files:   map[string]ownedFile{},
		Assets:  map[string]ownedAsset{},
		Etcd:    map[string]string{},
		Units:   map[string]ownedUnit{},
		Staged:  map[string]string{},

		ImageUnits: map[string]string{},
		Reads:      map[string][]string{},
	}
}

// clone returns a copy that does not change when entries of r are replaced.
func (r *record) clone() *record {
	c := *r
	c.Dirs, c.Files, c.Assets = maps.Clone(r.Dirs), maps.Clone(r.Files), maps.Clone(r.Assets)
	c.Etcd, c.Units, c.Staged = maps.Clone(r.Etcd), maps.Clone(r.Units), maps.Clone(r.Staged)
	return &c
}

func parseRecord(data []byte) (*record, error) {
	r := newRecord()
	if err := json.Unmarshal(data, r); err != nil {
		return nil, err
	}
	if r.Version != recordVersion {
		return nil, fmt.Errorf("version %d, this agent supports %d", r.Version, recordVersion)
	}
	for p := range r.paths() {
		if err := checkPath(p); err != nil {
			return nil, err
		}
	}
	return r, nil
}

// readRecord returns the machine's record, which is empty before the first apply.
func readRecord(h Host) (*record, error) {
	data, err := h.Read(RecordPath)
	if errors.Is(err, fs.ErrNotExist) {
		return newRecord(), nil
	}
	if err != nil {
		return nil, fmt.Errorf("record: %w", err)
	}
	r, err := parseRecord(data)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", RecordPath, err)
	}
	return r, nil
}

// Owned returns the sha256 of each asset that earlier applies placed directly in dir. It may include files that a running apply is
// about to remove.
func Owned(h Host, dir string) (map[string]string, error) {
	r, err := readRecord(h)
	if err != nil {
		return nil, err
	}
	sums := map[string]string{}
	for p, asset := range r.Assets {
		if path.Dir(p) == dir && !asset.Archive {
			sums[p] = asset.SHA256
		}
	}
	return sums, nil
}

// paths returns every path that the record names.
func (r *record) paths() map[string]bool {
	paths := r.owned()
	for p := range r.Staged {
		paths[p] = true
	}
	return paths
}

// owned returns the paths that applies have made, written, or given their mode.
func (r *record) owned() map[string]bool {
	paths := map[string]bool{}
	for p := range r.Dirs {
		paths[p] = true
	}
	for p := range r.Files {
		paths[p] = true
	}
	for p, asset := range r.Assets {
		paths[p] = true
		for name := range asset.Entries {
			paths[p+"/"+name] = true
		}
	}
	return paths
}

// loadRecord reads the record. An invalid record is set aside and replaced with an empty one. Files from earlier plans then stay, because
// their owner is unknown.
func (a *pass) loadRecord(ctx context.Context) (err error) {
	if a.originals, err = readShelf(a.Host, originalsShelf); err != nil {
		return err
	}

	a.old, a.rec = newRecord(), newRecord()
	data, err := a.Host.Read(RecordPath)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("record: %w", err)
	}
	old, err := parseRecord(data)
	if err == nil {
		a.old, a.saved, a.owned = old, data, old.owned()
		a.rec, err = parseRecord(data) // the one that this apply changes
		return err
	}
	aside := fmt.Sprintf("%s.aside-%s", RecordPath, time.Now().UTC().Format("20060102T150405Z"))
	a.warn(fmt.Sprintf("%s: %v: kept as %s and replaced with an empty record; files that an earlier plan left are not removed", RecordPath, err, aside))
	if a.dry {
		return nil
	}
	_, err = a.Host.Write(ctx, File{Path: aside, Mode: 0o600, Content: data})
	return err
}

// saveRecord writes the record, if it differs from the one on disk.
func (a *pass) saveRecord(ctx context.Context) error { return a.writeRecord(ctx, a.rec) }

func (a *pass) writeRecord(ctx context.Context, r *record) error {
	data, err := json.MarshalIndent(r, "", " ")
	if err != nil {
		return fmt.Errorf("record: %w", err)
	}
	data = append(data, '\n')
	if a.dry || bytes.Equal(data, a.saved) {
		return nil
	}
	if err := writeState(ctx, a.Host, RecordPath, data); err != nil {
		return fmt.Errorf("record: %w", err)
	}
	a.saved = data
	return nil
}

// writeState writes one of the engine's own files. Their directories are never pruned.
func writeState(ctx context.Context, h Host, name string, data []byte) error {
	for _, dir := range parentDirs(name) {
		entry, err := h.Stat(dir)
		if err == nil && entry.Kind == KindNone {
			err = h.Mkdir(dir, 0o755)
		}
		if err != nil {
			return err
		}
	}

	_, err := h.Write(ctx, File{Path: name, Mode: 0o600, Content: data})
	return err
}

// markInProgress saves the record as in progress, including everything that the apply is about to own.
func (a *pass) markInProgress(ctx context.Context) error {
	a.rec.InProgress = true
	return a.saveRecord(ctx)
}

// finish flushes and stamps the placed assets, and completes the record. It runs after the units, so they need not wait for the disk.
func (a *pass) finish(ctx context.Context) error {
	if a.dry {
		return nil
	}
	maps.Copy(a.rec.Assets, a.unpacking)
	var unsynced []string
	err := a.rec.stamp(func(p string) (Stamp, error) {
		unsynced = append(unsynced, p)
		return Stamp{}, nil
	})
	if err == nil {
		err = a.Host.Sync(ctx, unsynced...)
	}
	if err == nil {
		err = a.rec.stamp(func(p string) (Stamp, error) {
			entry, err := a.Host.Stat(p)
			return entry.Stamp, err
		})
	}
	if err != nil {
		return err
	}
	a.rec.InProgress = false
	if err := a.saveRecord(ctx); err != nil {
		return err
	}
	return a.originals.drop(ctx, a.givenBack...)
}

// stamp sets each missing stamp of an asset's file to of(path).
func (r *record) stamp(of func(path string) (Stamp, error)) (err error) {
	for p, asset := range r.Assets {
		if !asset.Archive && asset.Stamp == (Stamp{}) {
			if asset.Stamp, err = of(p); err != nil {
				return err
			}
			r.Assets[p] = asset
		}
		for name, entry := range asset.Entries {
			if entry.Kind == KindFile && entry.Stamp == (Stamp{}) {
				if entry.Stamp, err = of(path.Join(p, name)); err != nil {
					return err
				}
				asset.Entries[name] = entry
			}
		}
	}
	return nil
}

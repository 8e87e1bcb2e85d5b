package images

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"slices"

	"rekindle/agent/apply"
	"rekindle/agent/host"
)

// RecordPath is the file that records the imported archives.
const RecordPath = "/var/lib/rekindle/images.json"

const recordVersion = 1

// record lists the imported archives. Only a query to containerd shows whether their images are still present.
type record struct {
	Version  int                 `json:"version"`
	Archives map[string]contents `json:"archives"` // by their sha256
	// Additional are the archives whose images stay although the node's own publication may lack them.
	Additional []Archive `json:"additional,omitempty"`
}

type contents struct {
	Path   string            `json:"path"`
	Images []string          `json:"images"`
	IDs    map[string]string `json:"ids"` // by name; null if the importing agent did not record IDs
	// Partial is set if some of its images were removed, and containers still use the others, or if another archive has taken a name.
	Partial bool `json:"partial,omitempty"`
}

// readRecord reads the record. It treats a damaged record or a different version as empty, because importing again is harmless.
func readRecord(h *host.Host) (record, error) {
	r := record{Version: recordVersion, Archives: map[string]contents{}}
	data, err := h.Read(RecordPath)
	if errors.Is(err, fs.ErrNotExist) {
		return r, nil
	}
	if err != nil {
		return r, err
	}
	var was record
	if json.Unmarshal(data, &was) == nil && was.Version == recordVersion && was.Archives != nil {
		return was, nil
	}
	return r, nil
}

func (r record) write(ctx context.Context, h *host.Host) error {
	data, err := json.MarshalIndent(r, "", " ")
	if err != nil {
		return err
	}
	if _, err = h.Write(ctx, apply.File{Path: RecordPath, Mode: 0o644, Content: append(data, '\n')}); err != nil {
		return fmt.Errorf("record of images: %w", err)
	}
	return nil
}

// add lists an archive as imported. One that has lost a name to it is no longer complete, unless both are in use.
func (r record) add(a Archive, names []string, inUse []Archive) {
	added := contents{Path: a.Path, Images: names}
	for sum, other := range r.Archives {
		isUsed := slices.ContainsFunc(inUse, func(used Archive) bool { return used.SHA256 == sum })
		if !isUsed && other.contradicts(added) {
			other.Partial = true
			r.Archives[sum] = other
		}
	}
	r.Archives[a.SHA256] = added
}

// images returns the sorted names of the images imported from the archives.
func (r record) images(archives []Archive) (names []string) {
	for _, a := range archives {
		names = append(names, r.Archives[a.SHA256].Images...)
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// additionalBeside returns the additional archives, except those that have lost a tag to one of own. Such an archive must not count as
// imported any more.
func (r record) additionalBeside(own []Archive) []Archive {
	return slices.DeleteFunc(slices.Clone(r.Additional), func(a Archive) bool {
		return slices.ContainsFunc(own, func(o Archive) bool { return r.Archives[a.SHA256].contradicts(r.Archives[o.SHA256]) })
	})
}

// contradicts reports whether two archives share a name that is not known to mean the same image.
func (c contents) contradicts(other contents) bool {
	return slices.ContainsFunc(c.Images, func(name string) bool {
		return slices.Contains(other.Images, name) && (c.IDs[name] == "" || c.IDs[name] != other.IDs[name])
	})
}

// Imported reports whether the record lists all of the archives as imported.
func Imported(h *host.Host, archives []Archive) (bool, error) {
	r, err := readRecord(h)
	return err == nil && !slices.ContainsFunc(archives, func(a Archive) bool { _, ok := r.Archives[a.SHA256]; return !ok }), err
}

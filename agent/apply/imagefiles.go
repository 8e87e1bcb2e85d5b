package apply

import (
	"errors"
	"path"
)

// ImageFiles returns where the image's version of each entry of a directory is, by the entry's path. published are the entries that
// applies have written there.
func ImageFiles(h Host, dir string) (at map[string]string, published []string, err error) {
	names, errList := h.List(dir)
	originals, errShelf := readShelf(h, originalsShelf)
	if err := errors.Join(errList, errShelf); err != nil {
		return nil, nil, err
	}
	r, err := readRecord(h)
	if err != nil {
		r = newRecord() // the next apply sets it aside
	}

	at, owned := map[string]string{}, r.owned()
	for _, name := range names {
		p := path.Join(dir, name)
		original, listed := originals.entries[p]
		isTaken := listed && !original.Lost || owned[p]
		if !isTaken || original.InPlace {
			at[p] = p
			continue
		}

		published = append(published, p)
		if original.Link != "" {
			at[p] = originalAt(h, original.Link, dir)
		}
	}
	return at, published, nil
}

// originalAt returns the path at which a kept entry of dir can be read. A relative link leads nowhere from its shelf.
func originalAt(h Host, kept, dir string) string {
	is, _ := h.Stat(kept) // the reader reports the error
	if is.Link == "" || path.IsAbs(is.Link) {
		return kept
	}
	return path.Join(dir, is.Link)
}

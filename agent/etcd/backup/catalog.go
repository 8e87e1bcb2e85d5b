package backup

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"rekindle/agent/store"
	"rekindle/agent/store/storekey"
)

// Catalog is the parsed listing of a cluster's backups.
type Catalog struct {
	Entries []Entry  // by generation, then revision, then time
	Foreign []string // keys that belong to no backup; they are never touched
}

// ReadCatalog lists a cluster's backups and any unrecognised objects under their prefix.
func ReadCatalog(ctx context.Context, blobs store.Blobs, cluster string) (Catalog, error) {
	listed, err := blobs.Blobs(ctx, storekey.Backups(cluster))
	if err != nil {
		return Catalog{}, fmt.Errorf("backups of etcd %s: %w", cluster, err)
	}
	return Parse(cluster, listed), nil
}

// Parse builds a catalog from a listing. It recognises only names in exactly the form that this package writes.
func Parse(cluster string, listed []store.Blob) Catalog {
	var catalog Catalog
	found := map[string]*draft{}
	for _, blob := range listed {
		entry, name, ok := parseKey(cluster, blob.Key)
		if !ok {
			catalog.Foreign = append(catalog.Foreign, blob.Key)
			continue
		}
		d := found[entry.ID]
		if d == nil {
			d = &draft{Entry: entry}
		}
		if !d.add(name, blob) {
			catalog.Foreign = append(catalog.Foreign, blob.Key)
			continue
		}
		found[entry.ID] = d
	}
	for _, d := range found {
		catalog.Entries = append(catalog.Entries, d.finish())
	}
	slices.SortFunc(catalog.Entries, chronological)
	slices.Sort(catalog.Foreign)
	return catalog
}

// chronological orders backups by generation and revision. Time only breaks ties.
func chronological(a, b Entry) int {
	return cmp.Or(cmp.Compare(a.Generation, b.Generation), cmp.Compare(a.Revision, b.Revision), a.Taken.Compare(b.Taken))
}

// parseKey splits a key into the backup and the object's name within it.
func parseKey(cluster, key string) (entry Entry, name string, ok bool) {
	rest, ok := strings.CutPrefix(key, storekey.Backups(cluster))
	parts := strings.SplitN(rest, "/", 3)
	if !ok || len(parts) != 3 {
		return Entry{}, "", false
	}
	entry = Entry{Cluster: cluster, ID: parts[0] + "/" + parts[1]}
	taken := ""
	if _, err := fmt.Sscanf(entry.ID, "%d/%16s-%d", &entry.Generation, &taken, &entry.Revision); err != nil || entry.Generation < 1 || entry.Revision < 1 {
		return Entry{}, "", false
	}
	var err error
	entry.Taken, err = time.Parse(timeLayout, taken)
	return entry, parts[2], err == nil && ID(entry.Generation, entry.Taken, entry.Revision) == entry.ID
}

// draft is an Entry whose objects are still being collected.
type draft struct {
	Entry
	manifest  time.Time // when it was written
	described bool      // there is a manifest
}

// add records one of the backup's objects. It returns false if the object is empty or has an unrecognised name.
func (d *draft) add(name string, blob store.Blob) bool {
	switch delta, isDelta := d.parseDelta(name); {
	case blob.Size <= 0:
		return false
	case name == manifestName:
		d.described, d.manifest = true, blob.Modified
	case name == snapshotName:
		d.Snapshot = blob.Size
	case parseReason(name) != "":
		d.Reason = parseReason(name)
	case isDelta:
		delta.Key, delta.Stored, delta.Modified = blob.Key, blob.Size, blob.Modified
		d.Deltas = append(d.Deltas, delta)
	default:
		return false
	}
	if blob.Modified.After(d.Modified) {
		d.Modified = blob.Modified
	}
	d.Stored += blob.Size
	return true
}

func (d *draft) finish() Entry {
	if d.described {
		d.Complete, d.Modified = d.Snapshot > 0, d.manifest
	}
	slices.SortFunc(d.Deltas, func(a, b DeltaEntry) int {
		return cmp.Or(cmp.Compare(a.Base, b.Base), cmp.Compare(a.Last, b.Last))
	})
	return d.Entry
}

func (e Entry) parseDelta(name string) (d DeltaEntry, ok bool) {
	_, err := fmt.Sscanf(name, deltasDir+"%d-%d.zst", &d.Base, &d.Last)
	return d, err == nil && d.Base >= 1 && d.Last >= d.Base && e.DeltaKey(d.Base, d.Last) == e.Key(name)
}

// Candidates returns the complete backups up to maxGeneration in the order that a restore tries them: newest generation, then highest
// reachable revision, then fewest deltas to replay.
func Candidates(entries []Entry, maxGeneration int) []Entry {
	var all []Entry
	for _, entry := range entries {
		if entry.Complete && entry.Generation <= maxGeneration {
			all = append(all, entry)
		}
	}
	slices.SortFunc(all, func(a, b Entry) int {
		return cmp.Or(cmp.Compare(b.Generation, a.Generation), cmp.Compare(b.Reaches(), a.Reaches()),
			cmp.Compare(b.Revision, a.Revision), b.Taken.Compare(a.Taken))
	})
	return all
}

// Newest returns the first of the Candidates, or nil if there are none.
func Newest(entries []Entry, maxGeneration int) *Entry {
	all := Candidates(entries, maxGeneration)
	if len(all) == 0 {
		return nil
	}
	return &all[0]
}

// Latest returns the generation's complete backup with the highest revision, or nil. New deltas are added to this backup. It can differ
// from Newest, because the previous backup's deltas may reach further until its own catch up.
func Latest(entries []Entry, generation int) *Entry {
	return latest(entries, func(e Entry) bool { return e.Complete && e.Generation == generation })
}

// latest returns the chronologically last backup for which counts is true, or nil.
func latest(entries []Entry, counts func(Entry) bool) *Entry {
	var last *Entry
	for i, entry := range entries {
		if counts(entry) && (last == nil || chronological(*last, entry) < 0) {
			last = &entries[i]
		}
	}
	return last
}

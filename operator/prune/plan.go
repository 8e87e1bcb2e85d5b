package prune

import (
	"cmp"
	"maps"
	"path"
	"slices"
	"strings"
	"time"

	"rekindle/agent/assets"
	"rekindle/agent/rollout/storecheck"
	"rekindle/agent/store"
)

// Retention says what to keep besides all that nodes and backups need.
type Retention struct {
	Count int           // the newest publications
	Age   time.Duration // publications that were the newest, and objects that were written, within this time
}

// Plan is what a prune does. docs/reference/commands.md documents its JSON, and fields are only ever added.
type Plan struct {
	Keep   []Kept    `json:"keep"` // newest first
	Remove []Removal `json:"remove"`
}

// Kept is a publication whose files stay.
type Kept struct {
	assets.Publication
	Why string `json:"why"` // the first reason that applies
}

// Removal is an object that nothing needs.
type Removal struct {
	Key  string `json:"key"`
	Size int64  `json:"size"`
	Was  string `json:"was"` // its last path, or what it is
}

// minBulletinAge keeps the report of a master that is in no record yet, whatever the Retention.
const minBulletinAge = 24 * time.Hour

// plan decides what stays. It does no I/O.
func (c contents) plan(keep Retention, now time.Time) Plan {
	all := slices.SortedFunc(slices.Values(c.publications), func(a, b publication) int {
		return cmp.Or(b.Time.Compare(a.Time), b.Serial-a.Serial, strings.Compare(a.ID, b.ID))
	})
	why := c.reasons(all, keep, now)

	p := Plan{Keep: []Kept{}, Remove: []Removal{}}
	needed, paths := map[string]bool{}, map[string]string{}
	for _, e := range all {
		if why[e.ID] != "" {
			p.Keep = append(p.Keep, Kept{Publication: e.Publication, Why: why[e.ID]})
		}
		for _, handle := range e.files {
			f := handle.Value()
			needed[f.digest] = needed[f.digest] || why[e.ID] != ""
			paths[f.digest] = cmp.Or(paths[f.digest], f.path)
		}
	}

	remove := func(b store.Blob, age time.Duration, was string) {
		if age == 0 || now.Sub(b.Modified) >= age {
			p.Remove = append(p.Remove, Removal{Key: b.Key, Size: b.Size, Was: was})
		}
	}
	for _, digest := range slices.Sorted(maps.Keys(c.objects)) {
		if b := c.objects[digest]; !needed[digest] && b.Size > 0 { // every manifest's label is the empty object
			remove(b, keep.Age, cmp.Or(paths[digest], "in no publication"))
		}
	}
	for _, b := range c.bulletins {
		instance, isReport := strings.CutSuffix(path.Base(b.Key), ".json")
		if isReport && !slices.Contains(c.servers, instance) {
			remove(b, max(keep.Age, minBulletinAge), "the report of a former master")
		}
	}
	return p
}

// reasons returns why publications are kept, by ID. all has the newest first.
func (c contents) reasons(all []publication, keep Retention, now time.Time) map[string]string {
	why := map[string]string{}
	because := func(id, reason string) { why[id] = cmp.Or(why[id], reason) }

	for _, need := range storecheck.Needs(c.record, c.newest.Publication) {
		because(need.ID, need.Why)
	}
	because(c.newest.ID, "newest")
	for _, id := range c.record.Bootable() {
		because(id, "in the roll-out record")
	}
	for _, e := range all {
		if e.Serial > c.newest.Serial {
			because(e.ID, "may be being published")
		}
	}

	history := c.history(all)
	for i, e := range history {
		if i < keep.Count {
			because(e.ID, "--keep")
		}
		if i > 0 && now.Sub(history[i-1].Time) < keep.Age {
			because(e.ID, "--keep-for")
		}
	}
	for _, b := range slices.Backward(c.backups) {
		for _, id := range neededAt(history, b.Taken) {
			because(id, "backup "+b.ID+" of etcd "+b.Cluster)
		}
	}
	return why
}

// history returns all without the manifests of publishers that have failed, or not finished yet.
func (c contents) history(all []publication) []publication {
	wasNewest := map[string]bool{c.newest.ID: true}
	for _, e := range all {
		wasNewest[e.previous] = true
	}
	replaced := map[string]bool{c.newest.ID: true} // those whose successor is known, or that have none
	for _, e := range all {
		if wasNewest[e.ID] && e.previous != "" {
			replaced[e.previous] = true
		}
	}
	return slices.DeleteFunc(slices.Clone(all), func(e publication) bool { return !wasNewest[e.ID] && replaced[e.previous] })
}

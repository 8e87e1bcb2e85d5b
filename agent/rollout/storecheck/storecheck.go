// Package storecheck checks that a store has all that new nodes need. Running nodes use their caches, so nothing
// else notices an object that has expired.
//
// A fault is something that the store has confirmed. Any other error leaves the result unknown.
package storecheck

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"rekindle/agent/assets"
	"rekindle/agent/rollout/record"
	"rekindle/agent/store"
	"rekindle/agent/store/storekey"
)

// Auditor checks one store, and writes nothing. It is not safe for concurrent use.
type Auditor struct {
	Settings
	Store assets.Target
	// ListOnly judges objects by a listing, and reads none.
	ListOnly bool
	// Entitled says that the caller has a master's permissions, so a denied read is a fault.
	Entitled bool
	// SkipAddons is for a node that may not read them.
	SkipAddons bool

	readable map[string]store.Version // by key: objects that an earlier Check has read
}

// TargetOf returns the store that has these records, or nil if nothing can be published to it.
func TargetOf(records store.Records) assets.Target {
	if prefetcher, _ := records.(*store.Prefetcher); prefetcher != nil {
		records = prefetcher.Store
	}
	target, _ := records.(assets.Target)
	return target
}

// Result is the result of a check.
type Result struct {
	Publications, Objects int      // how many were checked
	Faults                []string // what keeps a new node from booting
	Unknown               error    // why the check is incomplete
}

// maxShown limits Summary. A lifecycle rule can take every object at once.
const maxShown = 5

// Summary returns the first faults, and the number of the others.
func (r Result) Summary() []string {
	if len(r.Faults) <= maxShown {
		return r.Faults
	}
	return append(r.Faults[:maxShown:maxShown], fmt.Sprintf("and %d more", len(r.Faults)-maxShown))
}

// Check examines the publications that new nodes may boot. It reads no unchanged object a second time.
func (a *Auditor) Check(ctx context.Context) (r Result) {
	rollouts, err := record.Read(ctx, a.Store)
	if errors.Is(err, store.ErrArchived) {
		a.note(&r, storekey.Rollout+" or the running versions", err)
	}
	r.Unknown = err // the newest publication can still be checked

	latest, errLatest := assets.ReadEntry(ctx, a.Store, "")
	// The listing comes after both, so it has all objects of their publications.
	inventory, err := assets.ReadInventory(ctx, a.Store)
	if err != nil {
		return Result{Unknown: err}
	}
	neverPublished := errors.Is(errLatest, store.ErrAbsent) && len(inventory.Objects)+len(inventory.Manifests) == 0

	if a.NeedsManifest || !neverPublished {
		a.note(&r, assets.ManifestKey, errLatest)
		var files []file
		for _, need := range Needs(rollouts, latest.Publication) {
			files = append(files, a.checkPublication(ctx, &r, need, rollouts)...)
		}
		a.checkFiles(ctx, &r, files, inventory)
	}
	for _, key := range a.Records {
		_, _, err := a.Store.Get(ctx, key)
		a.note(&r, key, err)
	}
	return r
}

// checkPublication checks a manifest and its signatures, and returns the files that its nodes may read.
func (a *Auditor) checkPublication(ctx context.Context, r *Result, need Need, rollouts record.Record) (files []file) {
	r.Publications++
	entry, err := assets.ReadEntry(ctx, a.Store, need.ID)
	if err != nil {
		a.note(r, fmt.Sprintf("the manifest of the %s publication (%s.json)", need.Why, assets.ObjectKey(need.ID)), err)
		return nil
	}
	name := fmt.Sprintf("the %s publication %s", need.Why, entry.Publication)

	for _, key := range a.PublicKeys {
		signed, err := assets.IsSigned(ctx, a.Store, need.ID, key)
		a.note(r, "the signature of "+name, err)
		if err == nil && !signed {
			r.Faults = append(r.Faults, fmt.Sprintf("%s is not signed with the key %s", name, key))
		}
	}
	for _, s := range kindEntries(rollouts) {
		if s.Stable == entry.Short() && lacksKubelet(s.Kind, entry.Objects) {
			r.Faults = append(r.Faults, fmt.Sprintf("%s has no kubelet for %s", name, s.Kind))
		}
	}

	for _, o := range entry.Objects {
		needed := slices.ContainsFunc(need.Kinds, func(k record.Kind) bool { return mayRead(k, o.Path) })
		allowed := !a.SkipAddons || mayRead(record.Kind{Role: "minion"}, o.Path)
		if needed && allowed {
			files = append(files, file{Object: o, of: name})
		}
	}
	return files
}

// note adds the outcome of one read to a report.
func (a *Auditor) note(r *Result, what string, err error) {
	if fault := a.faultOf(err); fault != "" {
		r.Faults = append(r.Faults, what+" "+fault)
	} else if err != nil {
		r.Unknown = cmp.Or(r.Unknown, fmt.Errorf("%s: %w", what, err))
	}
}

// faultOf returns what an error proves about an object, or "".
func (a *Auditor) faultOf(err error) string {
	switch {
	case errors.Is(err, store.ErrNoStore):
		return ""
	case errors.Is(err, store.ErrAbsent):
		return "is missing"
	case errors.Is(err, store.ErrArchived):
		return "is archived"
	case errors.Is(err, errDamaged), assets.IsInvalid(err):
		return "is damaged"
	case errors.Is(err, store.ErrDenied) && a.Entitled:
		return "is denied to masters: allow s3:GetObject and kms:Decrypt"
	}
	return ""
}

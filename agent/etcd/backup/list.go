package backup

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"rekindle/agent/store"
	"rekindle/agent/store/storekey"
)

// deltasLetter begins deltasDir, and occurs nowhere else in a backup's keys after Prefix. As the delimiter of a listing it folds each
// backup's deltas into one entry.
const deltasLetter = 'd'

// Outline returns a cluster's backups without their deltas, usually with one request.
func Outline(ctx context.Context, blobs store.Blobs, cluster string) ([]Entry, error) {
	listed, _, err := outline(ctx, blobs, cluster)
	return Parse(cluster, listed).Entries, err
}

func outline(ctx context.Context, blobs store.Blobs, cluster string) (listed []store.Blob, withDeltas []string, err error) {
	listed, withDeltas, err = blobs.Outline(ctx, storekey.Backups(cluster), deltasLetter)
	if err != nil {
		return nil, nil, fmt.Errorf("backups of etcd %s: %w", cluster, err)
	}
	return listed, withDeltas, nil
}

// Object Lock can keep the deltas of thousands of backups. If more than allDeltasUpTo have any, List reads only those that a restore or
// the next Prune needs.
const (
	allDeltasUpTo = 32
	newestDeltas  = 4 // backups of each generation
	oldestDeltas  = 4 // backups; one expires in each interval
)

// List returns a cluster's backups by generation, then revision. It ignores unrecognised objects; ReadCatalog reports them. After an
// error it is unknown which backups exist. Backups that are neither among the newest nor among the oldest may lack their deltas.
func List(ctx context.Context, blobs store.Blobs, cluster string) ([]Entry, error) {
	listed, withDeltas, err := outline(ctx, blobs, cluster)
	if err != nil {
		return nil, err
	}
	if n := len(withDeltas); n > 0 && n <= allDeltasUpTo {
		catalog, err := ReadCatalog(ctx, blobs, cluster)
		return catalog.Entries, err
	}

	for _, group := range needed(cluster, Parse(cluster, listed).Entries, withDeltas) {
		deltas, err := blobs.Blobs(ctx, group)
		if err != nil {
			return nil, fmt.Errorf("backups of etcd %s: %w", cluster, err)
		}
		listed = append(listed, deltas...)
	}
	return Parse(cluster, listed).Entries, nil
}

// needed returns the groups of deltas that belong to the newest complete backups of each generation, and the oldest groups.
func needed(cluster string, entries []Entry, groups []string) (prefixes []string) {
	newest, count := map[string]bool{}, map[int]int{}
	for _, e := range slices.Backward(entries) {
		if e.Complete && count[e.Generation] < newestDeltas {
			count[e.Generation]++
			newest[e.ID] = true
		}
	}

	var others []Entry
	for _, group := range groups {
		e, name, ok := parseKey(cluster, group)
		switch {
		case !ok || !strings.HasPrefix(deltasDir, name):
		case newest[e.ID]:
			prefixes = append(prefixes, e.Key(deltasDir))
		default:
			others = append(others, e)
		}
	}

	slices.SortFunc(others, chronological)
	for _, e := range others[:min(len(others), oldestDeltas)] {
		prefixes = append(prefixes, e.Key(deltasDir))
	}
	return prefixes
}

// Follow returns the revision to which a backup's deltas lead from another. It lists only those that begin near the range up to the
// revision to, so it usually makes one request, however many there are. The deltas may lead further than it says.
func Follow(ctx context.Context, blobs store.Blobs, e Entry, from, to int64) (int64, error) {
	prefix, last := e.DeltaKey(from, to), e.DeltaKey(to, to)
	for !strings.HasPrefix(last, prefix) {
		prefix = prefix[:len(prefix)-1]
	}
	listed, err := blobs.Blobs(ctx, prefix)
	if err != nil {
		return 0, fmt.Errorf("backups of etcd %s: %w", e.Cluster, err)
	}

	near := Entry{Revision: from}
	for _, found := range Parse(e.Cluster, listed).Entries {
		near.Deltas = found.Deltas
	}
	return near.Reaches(), nil
}

// Package backup defines how etcd backups are named, described and listed in the store.
//
//	etcd/<cluster>/backups/<generation>/<time>-<revision>/snapshot.zst   one zstd frame per chunk
//	etcd/<cluster>/backups/<generation>/<time>-<revision>/manifest.json  written last; commits the backup
//	etcd/<cluster>/backups/<generation>/<time>-<revision>/reason-<why>   only outside the schedule
//	etcd/<cluster>/backups/<generation>/<time>-<revision>/deltas/<first>-<last>.zst
//
// Within a generation, backups are ordered by revision rather than time, because clocks can be wrong.
//
// A Taker takes them, Verify reads them back, Plan and Prune drop the old ones. snapshot.zst is a concatenation of frames,
// so that `zstd -d` and `etcdutl snapshot restore --skip-hash-check` restore it without this agent.
package backup

import (
	"fmt"
	"time"

	"rekindle/agent/store/storekey"
)

// ChunkSize is the number of database bytes per chunk. The last chunk may be shorter.
const ChunkSize = 8 << 20

// ManifestVersion is the format that this agent writes. It rejects newer ones.
const ManifestVersion = 1

// Manifest describes a snapshot.
type Manifest struct {
	Version    int       `json:"version"`
	Cluster    string    `json:"cluster"` // main or events
	UID        string    `json:"uid"`     // of the lineage
	Generation int       `json:"generation"`
	Member     string    `json:"member"`    // the member that sent the snapshot
	Taken      time.Time `json:"taken"`     // by the clock of that node
	ClusterID  string    `json:"clusterID"` // etcd's own, in hexadecimal
	Members    int       `json:"members"`   // voters when it was taken

	EtcdVersion     string `json:"etcdVersion"`    // of the server, "3.6.16"
	StorageVersion  string `json:"storageVersion"` // of the database, "3.6.0"; empty before 3.6
	Revision        int64  `json:"revision"`       // exact, read from the file
	CompactRevision int64  `json:"compactRevision"`
	Keys            int64  `json:"keys"` // key revisions in the file, including tombstones

	Size   int64   `json:"size"`   // database size in bytes, without the checksum that etcd appends to a snapshot
	SHA256 string  `json:"sha256"` // etcd's own checksum, verified when the backup was taken
	Stored int64   `json:"stored"` // bytes of snapshot.zst
	Chunks []Chunk `json:"chunks"`
}

// Span returns the offset and length of a chunk in the database, in bytes.
func (m *Manifest) Span(chunk int) (offset, length int64) {
	offset = int64(chunk) * ChunkSize
	return offset, min(ChunkSize, m.Size-offset)
}

// Chunk is one zstd frame in snapshot.zst. Its index in the list determines its offset in the database. Both digests cover the
// uncompressed bytes; a reader uses the one that its CPU computes faster.
type Chunk struct {
	Offset int64  `json:"offset"` // in snapshot.zst
	Length int64  `json:"length"` // in snapshot.zst
	SHA256 string `json:"sha256"`
	BLAKE3 string `json:"blake3"`
}

const timeLayout = "20060102T150405Z"

// ID names a backup: "<generation>/<time>-<revision>".
func ID(generation int, taken time.Time, revision int64) string {
	return fmt.Sprintf("%d/%s-%d", generation, taken.UTC().Format(timeLayout), revision)
}

// Entry is a backup as seen in a listing. Validating the backup requires its manifest.
type Entry struct {
	Cluster    string
	ID         string
	Generation int
	Taken      time.Time
	Revision   int64
	Complete   bool         // both the manifest and the snapshot exist
	Reason     Reason       // "" for a scheduled backup
	Stored     int64        // bytes of all its objects
	Snapshot   int64        // bytes of snapshot.zst; 0 without one
	Modified   time.Time    // of the manifest, or else of the newest object, by the store's clock
	Deltas     []DeltaEntry // by Base, then Last
}

// DeltaEntry is one delta in a listing: the revisions after Base (exclusive) up to Last (inclusive).
type DeltaEntry struct {
	Key    string
	Base   int64
	Last   int64
	Stored int64
	// Modified is when it was stored, by the store's clock.
	Modified time.Time
}

// The names of a backup's objects.
const (
	snapshotName = "snapshot.zst"
	manifestName = "manifest.json"
	deltasDir    = "deltas/"
)

// SnapshotKey returns the key of the backup's snapshot.
func (e Entry) SnapshotKey() string { return e.Key(snapshotName) }

// ManifestKey returns the key of the backup's manifest.
func (e Entry) ManifestKey() string { return e.Key(manifestName) }

// Key returns the key of one of the backup's objects.
func (e Entry) Key(name string) string { return storekey.Backups(e.Cluster) + e.ID + "/" + name }

// DeltaKey returns the key of the delta for revisions (base, last].
func (e Entry) DeltaKey(base, last int64) string {
	return e.Key(deltasDir + fmt.Sprintf("%020d-%020d.zst", base, last))
}

// Reaches returns the revision that restoring this backup reaches: the snapshot's, extended by all contiguous deltas.
func (e Entry) Reaches() int64 {
	last := e.Revision
	for _, d := range e.Deltas { // sorted by Base, then Last
		if d.Base <= last && d.Last > last {
			last = d.Last
		}
	}
	return last
}

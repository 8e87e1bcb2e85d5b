// Package history keeps every write to etcd for days, and reads any revision back from the store.
//
// The leader's node joins each backup's deltas into segments. A segment has an index of keys and times, and then blocks, each in the
// format of a delta:
//
//	etcd/<cluster>/history/backups/<backup>/<base>-<last>-<time of last>-<bytes of the index>.segment
//
// These rules hold:
//
//   - Masters restore from snapshots and deltas alone. No fault in a segment can keep a cluster from coming back.
//   - A segment is written once and whole, and the listing is the only state. So a master may die at any time, and two may join at once.
//   - Revisions are one axis for all generations, because a restore raises them. Nothing is replayed across missing revisions.
//   - A master on an older copy of its disk can use revisions twice. Each backup's deltas have one of the two histories, so a replay
//     compares a write before it goes on with another backup's.
//   - A write's time is that of its delta. It is never early, and up to etcd.backup.deltas late while deltas flow. Around tells if they did.
package history

// Package prune removes the published files that nothing needs any more, and the reports of masters that are
// long gone. It removes no other key: manifests and signatures stay, and with them the history.
//
// A publisher does not upload an object that the store has, so a prune could remove it before the new manifest
// is in place. To prevent that, each side first writes and then reads what the other writes:
//
//	prune:   take the lock, list the manifests, remove objects, release the lock
//	publish: read the lock, upload, store the manifest under its ID, read the lock again, replace manifest.json
//
// If the lock is free and unchanged at the second read, every prune has ended before the upload, or lists the
// new manifest. That has a higher serial than the newest publication, which keeps its objects. Otherwise the
// publisher waits for the lock, and looks at every object again. No clock takes part.
//
// The lock is a lease, so a prune that dies holds publishers up for a minute. One that has only stalled reads
// the lock before each removal, and stops. Two cases remain: a stall between that read and its removal, and a
// manifest that is put there by hand, without the lock. So a prune stops when manifest.json changes to a
// publication that needs what it removes, and names any loss. In a versioned bucket it only adds delete markers.
package prune

// Package assets downloads and verifies the files that an operator published. It reads from S3, a mirror or a directory, and writes to a
// content-addressed cache on the node's disk.
//
// A store holds objects under objects/<sha256> and one manifest.json that maps paths to them. The manifest is the
// root of trust: it is signed with minisign and lists the digest of every 8 MiB chunk. Chunks are verified as they stream to disk, so a
// download resumes at a chunk boundary, a corrupt chunk is refetched on its own from another source, and no chunk is held in memory.
//
// Each manifest is a publication, identified by its sha256. Its label holds a serial, a time and the previous publication's ID, so a
// node can tell an old manifest from a new one, and ReadEntry can follow the history.
//
// Package store implements S3 and directories; this package implements mirrors. To add a kind of mirror, implement Source, give it a
// scheme in ParseSource, and add it to the suite in source_test.go.
package assets

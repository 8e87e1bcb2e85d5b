// Package store provides objects with conditional writes under a prefix. It is the only package that implements S3 and directory storage.
//
// Records are small and updated by compare-and-swap (lineage, CA, seeds). Blobs are large and written once from a stream (etcd backups).
// Contents are published files whose digests are known before the upload; package assets interprets them.
//
// A record that cannot be read is unknown, not absent. Only ErrAbsent means that it does not exist.
//
// To add a kind of store, run the suites in storetest against it, and give it a scheme in assets.ParseSource and node.OpenRecords.
//
// Package storekey has the layout of a store.
package store

package datadir

import (
	bolt "go.etcd.io/bbolt"
	"go.etcd.io/etcd/server/v3/storage/schema"
)

// versionKey locates a value that decides which releases of etcd start from a database.
type versionKey struct{ bucket, key string }

var (
	clusterVersion = versionKey{schema.Cluster.String(), string(schema.ClusterClusterVersionKeyName)}
	downgrade      = versionKey{schema.Cluster.String(), string(schema.ClusterDowngradeKeyName)}
	storageVersion = versionKey{schema.Meta.String(), string(schema.MetaStorageVersionName)}
)

// versions holds those values. One that the database lacks is empty.
type versions map[versionKey]string

func readVersions(tx *bolt.Tx) versions {
	found := versions{clusterVersion: "", downgrade: "", storageVersion: ""}
	for at := range found {
		if bucket := tx.Bucket([]byte(at.bucket)); bucket != nil {
			found[at] = string(bucket.Get([]byte(at.key)))
		}
	}
	return found
}

// write puts the values back after a rescue. The linked server raises them to its own version as soon as it leads, and the cluster's
// etcd would refuse the result. Nothing else differs between the schemas of the supported versions (storage/schema, schemaChanges).
func (v versions) write(tx *bolt.Tx) error {
	for at, value := range v {
		bucket, err := tx.CreateBucketIfNotExists([]byte(at.bucket))
		if err != nil {
			return err
		}

		if value == "" {
			err = bucket.Delete([]byte(at.key))
		} else {
			err = bucket.Put([]byte(at.key), []byte(value))
		}
		if err != nil {
			return err
		}
	}
	return nil
}

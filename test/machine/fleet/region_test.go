//go:build fleet

package fleet

import (
	"rekindle/test/lab/keyspace"
	lab "rekindle/test/lab/region"
	"rekindle/test/machine/region"
)

// machine is an instance of the fleet.
type machine = region.Machine

const store = region.Store

// etcd returns a handle for inspecting the cluster's etcd.
func (f *fleet) etcd() *keyspace.Cluster {
	return &keyspace.Cluster{Region: &lab.Region{Cloud: f.Cloud, S3: f.S3}, Store: store, Name: "main"}
}

package etcdtest

import "go.etcd.io/etcd/api/v3/version"

// Version is the version that the members run.
var Version = version.Version

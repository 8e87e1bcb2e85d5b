package config

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// The minor versions of etcd 3 that nodes run, restore and rescue. The agent links the server of the newest.
const (
	OldestEtcdMinor = 5
	NewestEtcdMinor = 7
)

// Etcd describes the etcd clusters that masters or dedicated etcd nodes run. See docs/explanations/etcd.md.
type Etcd struct {
	// Clusters are the etcd clusters to run: always `main`, and also `events` to give events a cluster of their own.
	Clusters []string `yaml:"clusters,omitempty" oneof:"main events"`
	// Version is the version of etcd with all three numbers, 3.5 to 3.7. Agents of earlier releases cannot read or restore
	// the data of 3.7. See docs/reference/compatibility.md.
	Version string `yaml:"version,omitempty"`
	// RunAs says whether etcd runs as a static pod or as a systemd unit.
	RunAs string `yaml:"runAs,omitempty" oneof:"pod unit"`
	// Endpoints are the client URLs of etcd on dedicated nodes, such as `https://10.0.0.1:2379`. When absent, etcd runs on
	// the masters.
	Endpoints []string `yaml:"endpoints,omitempty"`
	// Image replaces the image derived from `kubernetes.imageRepository` and `etcd.version`.
	Image string `yaml:"image,omitempty" is:"image"`
	// Plaintext serves etcd without TLS and client certificates, and causes a warning. It is only for test setups on
	// loopback.
	Plaintext bool `yaml:"plaintext,omitempty"`
	// ExtraArgs are flags for etcd, without their dashes. Empty text passes `--name=`, and `null` removes a flag of the
	// role.
	ExtraArgs map[string]*string `yaml:"extraArgs,omitempty"`
	// QuotaBytes is the size of the database at which etcd rejects writes, in bytes: 64 MiB to 64 GiB. More than the default
	// of 8 GiB causes a warning.
	QuotaBytes int64      `yaml:"quotaBytes,omitempty"`
	Backup     EtcdBackup `yaml:"backup,omitempty"`
	// Replica is where the store is replicated to. Members stop once the cluster has failed over to it.
	// See docs/guides/failover.md.
	Replica EtcdReplica `yaml:"replica,omitempty"`
}

// EtcdReplica locates a replica of the store.
type EtcdReplica struct {
	// Store is the replica's location, `s3://BUCKET/PREFIX` or `dir:///PATH`.
	Store string `yaml:"store,omitempty"`
	// Region is the region of the replica's bucket. When absent, it is that of the store.
	Region string `yaml:"region,omitempty"`
}

// EtcdBackup configures backups of etcd to the store. See docs/guides/backups.md.
type EtcdBackup struct {
	// Disabled turns backups off, and causes a warning. Existing backups can still be restored.
	Disabled bool `yaml:"disabled,omitempty"`
	// Interval is the time between two full backups. A longer interval makes restores replay more deltas.
	Interval time.Duration `yaml:"interval,omitempty" within:"1m 24h"`
	// Deltas is how often new writes are uploaded as a delta. This much is lost if all masters are lost. A shorter interval
	// means more requests to S3.
	Deltas time.Duration `yaml:"deltas,omitempty" within:"1s 10m"`
	// NoDeltas stores full backups only.
	NoDeltas bool `yaml:"noDeltas,omitempty"`
	// Drill is how often a test restore of the newest backup runs.
	Drill time.Duration `yaml:"drill,omitempty" within:"1m 720h"`
	// Keep says how long backups stay in the store.
	Keep EtcdKeep `yaml:"keep,omitempty"`
	// SpoolDir is the absolute path of the directory that holds a snapshot during its upload. It needs as much space as
	// etcd's database.
	SpoolDir string `yaml:"spoolDir,omitempty"`
	// KMSKey is the KMS key that encrypts backups and deltas in the store, written like `pki.kmsKey`. Backups contain every
	// Secret. When absent, the bucket's default encryption applies.
	KMSKey string `yaml:"kmsKey,omitempty" is:"KMS key"`
}

// EtcdKeep sets how long to keep all backups, the last of each hour, and the last of each day.
type EtcdKeep struct {
	// All is how long every backup is kept.
	All time.Duration `yaml:"all,omitempty" within:"10m 720h"`
	// Hourly is how long the last backup of each hour is kept, and each backup that was taken with a reason.
	Hourly time.Duration `yaml:"hourly,omitempty" within:"1h 8760h"`
	// Daily is how long the last backup of each day is kept.
	Daily time.Duration `yaml:"daily,omitempty" within:"24h 87600h"`
	// History is how long every write is kept. When absent, it is seven days, or `hourly` if that is less.
	// See docs/guides/undelete.md.
	History time.Duration `yaml:"history,omitempty" within:"1h 720h"`
}

var replicaURL = lazyRegexp(`^(s3://[a-z0-9][a-z0-9.-]+(/.*)?|dir:///.+)$`)

func (v *validator) etcd() {
	e := v.config.Etcd
	if !slices.Contains(e.Clusters, "main") {
		v.fail("etcd.clusters", "main is missing", "write [main] or [main, events]")
	}
	v.unique("etcd.clusters", e.Clusters)
	if e.Version != "" {
		if major, minor, ok := v.semver("etcd.version", e.Version, "3.6.16"); ok && (major != 3 || minor < OldestEtcdMinor || minor > NewestEtcdMinor) {
			v.fail("etcd.version", fmt.Sprintf("etcd %d.%d is not known to this agent", major, minor),
				fmt.Sprintf("write a version from 3.%d to 3.%d, all three numbers", OldestEtcdMinor, NewestEtcdMinor))
		}
	}
	schemes := []string{"https"}
	if e.Plaintext {
		v.warn("etcd.plaintext", "etcd without TLS: anyone who can reach its port can read and write every secret of the cluster", "remove it except in test setups")
		schemes = []string{"http", "https"}
	}
	for i, text := range e.Endpoints {
		path := itemPath("etcd.endpoints", i)
		if u := v.endpoint(path, text, schemes, false); u != nil && u.Port() == "" {
			v.fail(path, "no port in "+quote(text), "write "+truncate(text, 80)+":2379")
		}
	}
	uniqueBy(v, "etcd.endpoints", e.Endpoints, func(u string) string { return strings.TrimSuffix(u, "/") }, "")
	switch q := e.QuotaBytes; {
	case q == 0 && !v.isSet("etcd.quotaBytes"):
	case q < 64<<20 || q > 64<<30:
		v.fail("etcd.quotaBytes", fmt.Sprintf("%d is out of range", q), "write bytes, from 67108864 (64 MiB) to 68719476736 (64 GiB)")
	case q > 8<<30:
		v.warn("etcd.quotaBytes", "more than etcd's suggested maximum of 8 GiB", "write 8589934592, and compact more often")
	}
	if r := e.Replica; r != (EtcdReplica{}) && !replicaURL.MatchString(r.Store) {
		v.fail("etcd.replica.store", "not a store: "+quote(r.Store), "write s3://BUCKET/PREFIX or dir:///PATH")
	}
	b := e.Backup
	if b.SpoolDir != "" && !isCleanAbsolute(b.SpoolDir) {
		v.fail("etcd.backup.spoolDir", "not an absolute path: "+quote(b.SpoolDir), "write /var/lib/rekindle/spool, or another directory with room for etcd's database")
	}
	if b.Disabled {
		v.warn("etcd.backup.disabled", "no backups: when all masters are lost, so is the cluster", "remove it")
	}
}

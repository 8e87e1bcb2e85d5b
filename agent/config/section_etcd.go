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

// Etcd describes the etcd clusters that a master (or a dedicated etcd node) runs.
type Etcd struct {
	// Clusters are "main" and, when events have a cluster of their own, "events".
	Clusters []string `yaml:"clusters,omitempty" oneof:"main events"`
	// Version is the etcd version, "3.6.16".
	Version string `yaml:"version,omitempty"`
	// RunAs is "pod" (static pod) or "unit" (systemd unit).
	RunAs string `yaml:"runAs,omitempty" oneof:"pod unit"`
	// Endpoints are client URLs of etcd on dedicated nodes. Empty: etcd runs on the masters.
	Endpoints []string `yaml:"endpoints,omitempty"`
	Image     string   `yaml:"image,omitempty" is:"image"`
	// Plaintext serves etcd without TLS. It is only for test setups on loopback.
	Plaintext bool               `yaml:"plaintext,omitempty"`
	ExtraArgs map[string]*string `yaml:"extraArgs,omitempty"`
	// QuotaBytes is --quota-backend-bytes (64 MiB to 64 GiB; default 8 GiB).
	QuotaBytes int64      `yaml:"quotaBytes,omitempty"`
	Backup     EtcdBackup `yaml:"backup,omitempty"`
	// Replica is where the store is replicated to. Members stop once the cluster has failed over to it.
	Replica EtcdReplica `yaml:"replica,omitempty"`
}

// EtcdReplica locates a replica of the store.
type EtcdReplica struct {
	// Store is s3://BUCKET/PREFIX or dir:///PATH.
	Store string `yaml:"store,omitempty"`
	// Region is its bucket's region. Empty: that of the store.
	Region string `yaml:"region,omitempty"`
}

// EtcdBackup configures backups of etcd to the store.
type EtcdBackup struct {
	// Disabled turns backups off. Existing backups can still be restored.
	Disabled bool `yaml:"disabled,omitempty"`
	// Interval is the time between two full backups (1m to 24h). 0: it depends on the writes.
	Interval time.Duration `yaml:"interval,omitempty" within:"1m 24h"`
	// Deltas is how often new writes are uploaded as a delta (1s to 10m).
	Deltas time.Duration `yaml:"deltas,omitempty" within:"1s 10m"`
	// NoDeltas stores full backups only.
	NoDeltas bool `yaml:"noDeltas,omitempty"`
	// Drill is how often a test restore runs (1m to 720h).
	Drill time.Duration `yaml:"drill,omitempty" within:"1m 720h"`
	// Keep is the retention policy.
	Keep EtcdKeep `yaml:"keep,omitempty"`
	// SpoolDir holds a snapshot during its upload. It needs as much space as etcd's database.
	SpoolDir string `yaml:"spoolDir,omitempty"`
	// KMSKey encrypts backups and deltas in the store (SSE-KMS): a key's ARN or id, or an alias. They hold every Secret. Empty: the bucket's
	// own default encryption.
	KMSKey string `yaml:"kmsKey,omitempty" is:"KMS key"`
}

// ShortestBackupInterval applies without an Interval. It keeps a busy etcd from being backed up all the time; more makes its restore slower.
const ShortestBackupInterval = 15 * time.Minute

// EtcdKeep sets how long to keep all backups, the last of each hour, and the last of each day.
type EtcdKeep struct {
	All    time.Duration `yaml:"all,omitempty" within:"10m 720h"`
	Hourly time.Duration `yaml:"hourly,omitempty" within:"1h 8760h"`
	Daily  time.Duration `yaml:"daily,omitempty" within:"24h 87600h"`
	// History is how long every write is kept. 0: as long as the hourly backups, up to seven days.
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

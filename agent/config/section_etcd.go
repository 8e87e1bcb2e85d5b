package config

import (
	"fmt"
	"slices"
	"strings"
)

func (v *validator) etcd() {
	e := v.config.Etcd
	if !slices.Contains(e.Clusters, "main") {
		v.bad("etcd.clusters", "main is missing", "write [main] or [main, events]")
	}
	unique(v, "etcd.clusters", e.Clusters, func(c string) string { return c }, "")
	if e.Version != "" {
		if major, minor, ok := v.semver("etcd.version", e.Version, "3.6.16"); ok && (major != 3 || minor < 5 || minor > 7) {
			v.bad("etcd.version", fmt.Sprintf("etcd %d.%d is not known to this agent", major, minor), "write a version from 3.5 to 3.7, all three numbers")
		}
	}
	schemes := []string{"https"}
	if e.Plaintext {
		v.warn("etcd.plaintext", "etcd without TLS: anyone who can reach its port can read and write every secret of the cluster", "remove it except in test setups")
		schemes = []string{"http", "https"}
	}
	for i, text := range e.Endpoints {
		path := at("etcd.endpoints", i)
		if u := v.endpoint(path, text, schemes, false); u != nil && u.Port() == "" {
			v.bad(path, "no port in "+quote(text), "write "+clip(text, 80)+":2379")
		}
	}
	unique(v, "etcd.endpoints", e.Endpoints, func(u string) string { return strings.TrimSuffix(u, "/") }, "")
	switch q := e.QuotaBytes; {
	case q == 0 && !v.isSet("etcd.quotaBytes"):
	case q < 64<<20 || q > 64<<30:
		v.bad("etcd.quotaBytes", fmt.Sprintf("%d is out of range", q), "write bytes, from 67108864 (64 MiB) to 68719476736 (64 GiB)")
	case q > 8<<30:
		v.warn("etcd.quotaBytes", "more than etcd's suggested maximum of 8 GiB", "write 8589934592, and compact more often")
	}
	b := e.Backup
	if b.SpoolDir != "" && !absolute(b.SpoolDir) {
		v.bad("etcd.backup.spoolDir", "not an absolute path: "+quote(b.SpoolDir), "write /var/lib/rekindle/spool, or another directory with room for etcd's database")
	}
	if b.Disabled {
		v.warn("etcd.backup.disabled", "no backups: when all masters are lost, so is the cluster", "remove it")
	}
}

package datadir

import (
	"maps"
	"testing"

	bolt "go.etcd.io/bbolt"
	"go.etcd.io/etcd/api/v3/version"

	"rekindle/agent/config"
)

func TestLinkedEtcdIsTheNewestSupported(t *testing.T) {
	if _, minor, _ := parseVersion(version.Version); minor != config.NewestEtcdMinor {
		t.Errorf("the agent links etcd %s, and supports up to 3.%d", version.Version, config.NewestEtcdMinor)
	}
}

func TestRescueKeepsVersions(t *testing.T) {
	// A request of etcd 3.5: ID 1, method PUT, path /0/version.
	const v2Request = "\x08\x01\x12\x03PUT\x1a\x0a/0/version"

	for _, want := range []versions{
		{clusterVersion: "3.5.0", storageVersion: "", downgrade: ""},
		{clusterVersion: "3.6.0", storageVersion: "3.6.0", downgrade: ""},
		{clusterVersion: "3.7.0", storageVersion: "3.7.0", downgrade: ""},
	} {
		dir, other := fixture(t)
		inBolt(t, Data(dir), want.write)
		addEntry(v2Request)(t, Data(dir), other)
		if _, err := Extract(t.Context(), dir, Options{}); err != nil {
			t.Fatal(err)
		}

		inBolt(t, Scratch(dir), func(tx *bolt.Tx) error {
			if got := readVersions(tx); !maps.Equal(got, want) {
				t.Errorf("versions after a rescue: %v, want %v", got, want)
			}
			return nil
		})
	}
}

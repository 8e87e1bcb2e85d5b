package datadir

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strconv"
	"time"

	bolt "go.etcd.io/bbolt"
	berrors "go.etcd.io/bbolt/errors"
	"go.etcd.io/etcd/api/v3/authpb"
	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/client/pkg/v3/types"
	"go.etcd.io/etcd/server/v3/etcdserver/api/membership"
	"go.etcd.io/etcd/server/v3/lease/leasepb"
	"go.etcd.io/etcd/server/v3/storage/schema"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"rekindle/agent/etcd/boltpages"
	"rekindle/internal/osfile"
)

// database is the metadata read from etcd's backend database.
type database struct {
	path     string
	index    uint64 // of the last entry that was applied to it; 0: none
	term     uint64 // of that entry; 0 when an etcd before 3.5 wrote it
	revision int64
	members  []membership.Member // a member has no name until it has published one
	removed  map[uint64]bool
	versions versions
}

// lockTimeout bounds the wait for the database lock. It must exceed bbolt's retry interval of 50 ms.
const lockTimeout = time.Second

// readDatabase checks a whole database: its pages, and everything that etcd reads at startup.
func readDatabase(path string) (*database, error) {
	if err := checkPages(path); err != nil {
		return nil, err
	}
	db, err := bolt.Open(path, 0, &bolt.Options{ReadOnly: true, Timeout: lockTimeout, MmapFlags: osfile.MapPopulate})
	if errors.Is(err, berrors.ErrTimeout) {
		return nil, errBusy
	}
	if err != nil {
		return nil, err
	}
	defer db.Close()
	d := &database{path: path, removed: map[uint64]bool{}}
	err = db.View(func(tx *bolt.Tx) error {
		var first error
		for err := range tx.Check() {
			if first == nil {
				first = err
			}
		}
		if first != nil {
			return first
		}
		d.versions = readVersions(tx)
		return d.read(tx)
	})
	return d, err
}

// read reads the buckets. etcd makes them all before it applies the first entry.
func (d *database) read(tx *bolt.Tx) error {
	if err := d.readMeta(tx.Bucket(schema.Meta.Name())); err != nil {
		return classify("bucket meta", err)
	}
	for _, b := range []struct {
		name   []byte
		mustBe bool // in every database that has served; a restore leaves out others
		each   func(k, v []byte) error
	}{
		{schema.Key.Name(), true, d.readKeys()},
		{schema.Lease.Name(), true, readLease},
		{schema.Alarm.Name(), false, readAlarm},
		{schema.Auth.Name(), true, readAuth},
		{schema.AuthUsers.Name(), true, readUser},
		{schema.AuthRoles.Name(), true, readRole},
		{schema.Members.Name(), true, d.readMember},
		{schema.MembersRemoved.Name(), false, d.readRemoved},
		{schema.Cluster.Name(), false, readCluster},
	} {
		bucket := tx.Bucket(b.name)
		if bucket == nil {
			if d.index > 0 && b.mustBe {
				return tornf("bucket %s is missing", b.name)
			}
			continue
		}
		if err := bucket.ForEach(b.each); err != nil {
			return classify("bucket "+string(b.name), err)
		}
	}
	if d.index == 0 && d.revision > 0 {
		return tornf("it has keys, but no consistent index")
	}
	return nil
}

// knows reports whether id is a current or removed member of the cluster.
func (d *database) knows(id uint64) bool {
	return d.removed[id] || slices.ContainsFunc(d.members, func(m membership.Member) bool { return uint64(m.ID) == id })
}

// name returns a member's name, or "" if the database does not have it yet.
func (d *database) name(id uint64) string {
	for _, m := range d.members {
		if uint64(m.ID) == id {
			return m.Name
		}
	}
	return ""
}

func (d *database) readMeta(meta *bolt.Bucket) (err error) {
	if meta == nil {
		return nil
	}
	if d.index, err = number(meta, schema.MetaConsistentIndexKeyName); err != nil {
		return err
	}
	if d.term, err = number(meta, schema.MetaTermKeyName); err != nil {
		return err
	}
	for _, name := range [][]byte{schema.ScheduledCompactKeyName, schema.FinishedCompactKeyName} {
		if v := meta.Get(name); v != nil {
			at, _, err := revision(v)
			if err != nil {
				return fmt.Errorf("%s: %w", name, err)
			}
			d.revision = max(d.revision, at)
		}
	}
	if v := meta.Get(schema.MetaStorageVersionName); v != nil {
		if err := checkVersion("the version of its storage", string(v)); err != nil {
			return err
		}
	}
	if v := meta.Get(schema.MetaConfStateName); v != nil {
		return json.Unmarshal(v, new(raftpb.ConfState))
	}
	return nil
}

func number(meta *bolt.Bucket, name []byte) (uint64, error) {
	v := meta.Get(name)
	if v == nil {
		return 0, nil
	}
	if len(v) != 8 {
		return 0, fmt.Errorf("%s has %d bytes, not 8", name, len(v))
	}
	return binary.BigEndian.Uint64(v), nil
}

// revision parses a key of the bucket "key": eight bytes, '_', eight bytes, and a 't' for a tombstone.
func revision(k []byte) (main, sub int64, err error) {
	if len(k) != 17 && len(k) != 18 || k[8] != '_' {
		return 0, 0, fmt.Errorf("%.40x is not a revision", k)
	}
	main, sub = int64(binary.BigEndian.Uint64(k)), int64(binary.BigEndian.Uint64(k[9:]))
	if main < 0 || sub < 0 {
		err = fmt.Errorf("%x is a negative revision", k)
	}
	return main, sub, err
}

func (d *database) readKeys() func(k, v []byte) error {
	lastMain, lastSub := int64(-1), int64(-1)
	var kv mvccpb.KeyValue
	return func(k, v []byte) error {
		main, sub, err := revision(k)
		if err != nil {
			return err
		}
		if main < lastMain || main == lastMain && sub <= lastSub {
			return fmt.Errorf("revision %d.%d follows %d.%d", main, sub, lastMain, lastSub)
		}
		lastMain, lastSub = main, sub
		d.revision = max(d.revision, main)
		if err := proto.Unmarshal(v, &kv); err != nil {
			return fmt.Errorf("revision %d.%d: %w", main, sub, err)
		}
		return nil
	}
}

func readLease(k, v []byte) error {
	if len(k) != 8 {
		return fmt.Errorf("%.40x is not a lease ID", k)
	}
	return proto.Unmarshal(v, new(leasepb.Lease))
}

func readAlarm(k, _ []byte) error { return proto.Unmarshal(k, new(etcdserverpb.AlarmMember)) }
func readUser(_, v []byte) error  { return proto.Unmarshal(v, new(authpb.User)) }
func readRole(_, v []byte) error  { return proto.Unmarshal(v, new(authpb.Role)) }

func readAuth(k, v []byte) error {
	if string(k) == string(schema.AuthRevisionKeyName) && len(v) != 8 {
		return fmt.Errorf("its revision has %d bytes, not 8", len(v))
	}
	return nil
}

func (d *database) readMember(k, v []byte) error {
	id, err := strconv.ParseUint(string(k), 16, 64)
	if err != nil {
		return err
	}
	var m membership.Member
	if err := json.Unmarshal(v, &m); err != nil {
		return fmt.Errorf("member %x: %w", id, err)
	}
	m.ID = types.ID(id)
	d.members = append(d.members, m)
	return nil
}

func (d *database) readRemoved(k, _ []byte) error {
	id, err := strconv.ParseUint(string(k), 16, 64)
	d.removed[id] = true
	return err
}

func readCluster(k, v []byte) error {
	switch string(k) {
	case string(schema.ClusterClusterVersionKeyName):
		return checkVersion("the cluster's version", string(v))
	case string(schema.ClusterDowngradeKeyName):
		return json.Unmarshal(v, new(struct {
			Target  string `json:"target-version"`
			Enabled bool   `json:"enabled"`
		}))
	}
	return nil
}

// checkPages checks the location and structure of every page in a database's trees.
func checkPages(path string) error {
	file, err := openRegular(path)
	if err != nil {
		return err
	}
	defer file.Close()
	if err := readThrough(file); err != nil {
		return err
	}
	err = boltpages.Check(file)
	if damage, ok := errors.AsType[boltpages.Damage](err); ok {
		return torn(damage)
	}
	return err
}

// readThrough reads a whole file, so that a disk fault surfaces as an error instead of a signal when the mapped file is read.
func readThrough(file *os.File) error {
	_, err := io.CopyBuffer(struct{ io.Writer }{io.Discard}, struct{ io.Reader }{file}, make([]byte, 1<<20))
	return err
}

package backup

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"runtime/debug"
	"time"

	bolt "go.etcd.io/bbolt"
	"go.etcd.io/etcd/server/v3/etcdserver/api/membership"
	"go.etcd.io/etcd/server/v3/storage/mvcc"
	"go.etcd.io/etcd/server/v3/storage/schema"
)

// contents is snapshot metadata that must be read from the database, because etcd does not send it (etcd#9037).
type contents struct {
	revision, compact int64
	keys              int64 // revisions
	voters            int
	storage           string // version
}

// inspect walks an open database file, which may already be unlinked.
func inspect(file *os.File) (c contents, err error) {
	reopen := func(string, int, os.FileMode) (*os.File, error) {
		return os.Open(fmt.Sprintf("/proc/self/fd/%d", file.Fd()))
	}
	if err := view(file.Name(), reopen, c.read); err != nil {
		return contents{}, err
	}
	return c, nil
}

// view reads a database. Torn pages cause an error, not a crash.
func view(name string, open func(string, int, os.FileMode) (*os.File, error), read func(*bolt.Tx) error) (err error) {
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	defer func() {
		if torn := recover(); torn != nil {
			err = fmt.Errorf("database: torn: %v", torn)
		}
	}()

	db, err := bolt.Open(name, 0o400, &bolt.Options{ReadOnly: true, Timeout: time.Minute, OpenFile: open})
	if err != nil {
		return fmt.Errorf("database: %w", err)
	}
	defer func() { err = errors.Join(err, db.Close()) }()
	if err := db.View(read); err != nil {
		return fmt.Errorf("database: %w", err)
	}
	return nil
}

func (c *contents) read(tx *bolt.Tx) error {
	meta, keys, members := tx.Bucket(schema.Meta.Name()), tx.Bucket(schema.Key.Name()), tx.Bucket(schema.Members.Name())
	if meta == nil || keys == nil || members == nil {
		return errors.New("not an etcd database: a bucket is missing")
	}
	if version := schema.ReadStorageVersionFromSnapshot(tx); version != nil {
		c.storage = version.String()
	}
	for _, name := range [][]byte{schema.ScheduledCompactKeyName, schema.FinishedCompactKeyName} {
		if value := meta.Get(name); value != nil {
			c.compact = max(c.compact, mvcc.BytesToRev(value).Main)
		}
	}
	if err := c.readKeys(keys); err != nil {
		return err
	}
	all := 0
	err := members.ForEach(func(id, value []byte) error {
		var member membership.Member
		if err := json.Unmarshal(value, &member); err != nil {
			return fmt.Errorf("member %s: %w", id, err)
		}
		all++
		if !member.IsLearner {
			c.voters++
		}
		return nil
	})
	if c.voters == 0 { // etcd 3.5.1 to 3.5.19 do not write here that a learner was promoted (etcd#19557)
		c.voters = all
	}
	return err
}

// readKeys finds the revision that etcd would start at. A new store is at revision 1, and a full compaction may leave no keys at all.
func (c *contents) readKeys(keys *bolt.Bucket) error {
	c.revision = max(1, c.compact)
	var last mvcc.Revision
	cursor := keys.Cursor()
	for key, _ := cursor.First(); key != nil; key, _ = cursor.Next() {
		revision := mvcc.BytesToRev(key)
		if !revision.GreaterThan(last) {
			return fmt.Errorf("revision %d follows %d: the keys are out of order", revision.Main, last.Main)
		}
		last = revision
		c.keys++
	}
	c.revision = max(c.revision, last.Main)
	return nil
}

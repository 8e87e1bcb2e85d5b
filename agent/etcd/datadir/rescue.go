package datadir

import (
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"strconv"

	bolt "go.etcd.io/bbolt"
	"go.etcd.io/etcd/server/v3/storage/schema"
	"go.etcd.io/etcd/server/v3/storage/wal"
	"go.etcd.io/etcd/server/v3/storage/wal/walpb"
	"go.etcd.io/raft/v3/raftpb"
	"go.uber.org/zap"

	"rekindle/internal/osfile"
)

// rescueJob builds a single-member cluster in Scratch from the data's database and the tail of its log. It runs that member until the log
// is applied, and leaves the resulting database there.
//
// It does not use etcd's --force-new-cluster, which drops entries past the member's commit index, including the last acknowledged writes,
// and panics on a learner's data.
func rescueJob(ctx context.Context, dir string) (report, error) {
	m, err := openMember(Data(dir))
	if err != nil {
		return report{}, err
	}
	defer m.close()
	scratch := Scratch(dir)
	err = m.rebuild(ctx, scratch)
	if err == nil {
		err = serve(ctx, scratch, m.name())
	}
	if err == nil {
		err = update(dbPath(scratch), m.db.versions.write)
	}
	if err == nil {
		err = m.checkApplied(scratch)
	}
	if err == nil {
		err = errors.Join(syncTree(scratch), osfile.Sync(dir))
	}
	if err != nil {
		// Not wrapped: a problem with the copy must not be blamed on the original data, which is sound.
		return report{}, errors.New(scratch + ": " + withRemedy(err).Error())
	}
	return m.report(), nil
}

// name returns the member name to pass to etcd. Any name works if the database has none yet.
func (m *member) name() string {
	if name := m.db.name(m.wal.node); name != "" {
		return name
	}
	return "rescue"
}

// rebuild writes the data directory of the single-member cluster.
func (m *member) rebuild(ctx context.Context, scratch string) error {
	begin, err := m.begin()
	if err != nil {
		return err
	}
	if err := os.RemoveAll(scratch); err != nil {
		return err
	}
	if err := os.MkdirAll(snapDir(scratch), 0o700); err != nil {
		return err
	}
	if err := Copy(ctx, m.db.path, dbPath(scratch)); err != nil {
		return err
	}
	if err := m.makeSoleMember(dbPath(scratch), begin); err != nil {
		return err
	}
	return m.writeLog(scratch, begin)
}

// begin returns the position that the new log starts after: the last entry applied to the database. A snapshot cannot be at index 0, so
// if nothing was applied it uses index 1. That is safe because the first entry of every log is a membership change.
func (m *member) begin() (Position, error) {
	if m.db.index > 0 {
		return Position{Term: m.term(m.db.index), Index: m.db.index}, nil
	}
	if len(m.entries) == 0 || m.entries[0].GetType() == raftpb.EntryNormal && len(m.entries[0].Data) > 0 {
		return Position{}, errors.New("its log does not begin with a member")
	}
	return Position{Term: m.entries[0].GetTerm(), Index: 1}, nil
}

// update changes a database in one transaction.
func update(path string, change func(*bolt.Tx) error) error {
	db, err := bolt.Open(path, 0o600, &bolt.Options{Timeout: lockTimeout, NoFreelistSync: true, FreelistType: bolt.FreelistMapType})
	if err != nil {
		return err
	}
	return errors.Join(db.Update(change), db.Close())
}

// makeSoleMember makes the member the only one in the copy of its database.
func (m *member) makeSoleMember(path string, begin Position) error {
	return update(path, func(tx *bolt.Tx) error {
		meta, err := tx.CreateBucketIfNotExists(schema.Meta.Name())
		if err != nil {
			return err
		}
		if err := meta.Put(schema.MetaConsistentIndexKeyName, binary.BigEndian.AppendUint64(nil, begin.Index)); err != nil {
			return err
		}
		if err := meta.Put(schema.MetaTermKeyName, binary.BigEndian.AppendUint64(nil, begin.Term)); err != nil {
			return err
		}
		for _, name := range [][]byte{schema.Members.Name(), schema.MembersRemoved.Name()} {
			if err := tx.DeleteBucket(name); err != nil && tx.Bucket(name) != nil {
				return err
			}
			if _, err := tx.CreateBucket(name); err != nil {
				return err
			}
		}
		id := m.wal.node
		record, err := json.Marshal(map[string]any{"id": id, "name": m.name(), "peerURLs": []string{"http://localhost:2380"}})
		if err != nil {
			return err
		}
		return tx.Bucket(schema.Members.Name()).Put([]byte(strconv.FormatUint(id, 16)), record)
	})
}

// writeLog writes a log that begins with a snapshot of one voter and has all entries after it, as committed.
func (m *member) writeLog(scratch string, begin Position) error {
	wal.SegmentSizeBytes = 8 << 20 // segments are preallocated two at a time, and this log is short-lived
	w, err := wal.Create(quietLogger(), walDir(scratch), m.wal.metadata)
	if err != nil {
		return err
	}
	end := m.end()
	for _, e := range m.entries {
		if e.GetIndex() > begin.Index {
			if err := w.Save(&raftpb.HardState{}, []*raftpb.Entry{withoutMembers(e)}); err != nil {
				return errors.Join(err, w.Close())
			}
		}
	}
	err = w.Save(&raftpb.HardState{Term: new(max(end.Term, m.wal.state.GetTerm())), Commit: new(end.Index)}, nil)
	if err == nil {
		voter := &raftpb.ConfState{Voters: []uint64{m.wal.node}}
		err = w.SaveSnapshot(&walpb.Snapshot{Index: &begin.Index, Term: &begin.Term, ConfState: voter})
	}
	return errors.Join(err, w.Close())
}

// withoutMembers empties the entries about members, and those of the v2 API. Such entries change no keys.
func withoutMembers(e *raftpb.Entry) *raftpb.Entry {
	request, err := requestOf(e)
	if err != nil || request != nil && request.ClusterMemberAttrSet == nil {
		return e
	}
	return &raftpb.Entry{Term: e.Term, Index: e.Index}
}

// checkApplied checks that the whole log was applied to the new database.
func (m *member) checkApplied(scratch string) error {
	db, err := readDatabase(dbPath(scratch))
	if err != nil {
		return err
	}
	if end := m.end(); db.index < end.Index || db.revision < end.Revision {
		return fmt.Errorf("it has entry %d and revision %d, expected at least entry %d and revision %d", db.index, db.revision, end.Index, end.Revision)
	}
	return nil
}

// quietLogger returns a logger for etcd that only logs panics and fatal errors.
func quietLogger() *zap.Logger {
	config := zap.NewProductionConfig()
	config.Level = zap.NewAtomicLevelAt(zap.PanicLevel)
	config.DisableStacktrace = true
	logger, err := config.Build() // to standard error
	if err != nil {
		return zap.NewNop()
	}
	return logger
}

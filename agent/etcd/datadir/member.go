package datadir

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"go.etcd.io/etcd/server/v3/etcdserver/api/snap"
	"go.etcd.io/etcd/server/v3/storage/wal/walpb"
	"go.etcd.io/raft/v3/raftpb"
	"go.uber.org/zap"
	"google.golang.org/protobuf/proto"
)

// member is what a sound data directory holds.
type member struct {
	guard   *os.File // keeps etcd from starting on it
	wal     *walContents
	db      *database
	base    *raftpb.SnapshotMetadata // the snapshot that the entries follow
	entries []*raftpb.Entry
}

func (m *member) close() { m.guard.Close() }

// openMember reads a data directory as etcd does at startup, without modifying it.
func openMember(data string) (*member, error) {
	info, err := os.Stat(memberDir(data))
	if err == nil && !info.IsDir() {
		return nil, tornf("member is not a directory")
	}
	if err != nil {
		return nil, classify("member", err)
	}
	guard, err := lockShared(dbPath(data))
	if err != nil {
		return nil, classify("the database, snap/db", err)
	}
	m := &member{guard: guard}
	if err := m.read(data); err != nil {
		m.close()
		return nil, err
	}
	return m, nil
}

func (m *member) read(data string) (err error) {
	if m.wal, err = readWAL(walDir(data)); err != nil {
		return classify("the log, wal", err)
	}
	if m.db, err = readDatabase(dbPath(data)); err != nil {
		return classify("the database, snap/db", err)
	}
	if m.base, err = m.startingSnapshot(data); err != nil {
		return classify("the snapshots, snap", err)
	}
	if m.db.index < m.base.GetIndex() {
		if err := m.useReceivedDatabase(data); err != nil {
			return err
		}
	}
	after := &walpb.Snapshot{Index: new(m.base.GetIndex()), Term: new(m.base.GetTerm())}
	if m.entries, err = m.wal.entries(after, m.db.index); err != nil {
		return classify("the log, wal", err)
	}
	return m.checkConsistency()
}

// useReceivedDatabase switches to the database that the leader sent, as etcd does at startup if it was interrupted before
// installing it.
func (m *member) useReceivedDatabase(data string) error {
	name := fmt.Sprintf("%016x.snap.db", m.base.GetIndex())
	sent, err := readDatabase(filepath.Join(snapDir(data), name))
	if errors.Is(err, fs.ErrNotExist) {
		return tornf("the database holds what was applied up to %d, and the log begins after %d", m.db.index, m.base.GetIndex())
	}
	if err != nil {
		return classify("the database that the leader sent, snap/"+name, err)
	}
	if sent.index < m.base.GetIndex() {
		return tornf("the database that the leader sent, snap/%s, ends at %d", name, sent.index)
	}
	m.db = sent
	return nil
}

// startingSnapshot returns the snapshot that etcd would start from. Since 3.7, etcd takes the log's last record of one, and ignores the
// files (etcdserver/bootstrap.go, recoverSnapshot).
func (m *member) startingSnapshot(data string) (*raftpb.SnapshotMetadata, error) {
	_, minor, _ := parseVersion(m.db.versions[clusterVersion]) // a new cluster has none yet
	if minor < 7 || len(m.wal.snaps) == 0 {
		return newestSnapshot(snapDir(data), m.wal.snaps)
	}
	last := m.wal.snaps[len(m.wal.snaps)-1]
	return &raftpb.SnapshotMetadata{Index: last.Index, Term: last.Term, ConfState: last.ConfState}, nil
}

// newestSnapshot returns the snapshot that an older etcd starts from: the newest readable one that the WAL refers to. The zero value means
// that there is none, so the WAL must be complete.
func newestSnapshot(dir string, known []*walpb.Snapshot) (*raftpb.SnapshotMetadata, error) {
	names, err := filepath.Glob(filepath.Join(dir, "*.snap"))
	if err != nil {
		return nil, err
	}
	slices.Sort(names)
	for _, name := range slices.Backward(names) {
		file, err := openRegular(name)
		if err == nil {
			err = readThrough(file)
			file.Close()
		}
		if errors.Is(err, errIrregular) {
			continue
		}
		if err != nil {
			return nil, err
		}
		s, err := snap.Read(zap.NewNop(), name)
		if err != nil {
			continue // etcd also falls back to an older one
		}
		for _, k := range known {
			if k.GetIndex() == s.Metadata.GetIndex() && k.GetTerm() == s.Metadata.GetTerm() {
				return s.Metadata, sameMembers(filepath.Base(name), k.ConfState, s.Metadata.GetConfState())
			}
		}
	}
	return &raftpb.SnapshotMetadata{}, nil
}

// sameMembers compares the voters in the WAL's snapshot record with those in the snapshot file. Before 3.5, etcd did not write them to
// the WAL.
func sameMembers(name string, log, file *raftpb.ConfState) error {
	if log == nil {
		return nil
	}
	a, b := slices.Sorted(slices.Values(log.Voters)), slices.Sorted(slices.Values(file.GetVoters()))
	if !slices.Equal(a, b) {
		return tornf("%s has voters %x, and the log has %x in its place: they belong to different clusters", name, b, a)
	}
	return nil
}

// checkConsistency checks that the WAL and the database belong to the same member, and that there is no gap between them.
//
// etcd's verify.Verify requires the applied index to be at most the commit index, which would reject sound data. A commit without new
// entries is not synced (https://github.com/etcd-io/raft/pull/300), so a killed etcd can leave the database ahead of it. Every applied
// entry must still be in the WAL.
func (m *member) checkConsistency() error {
	end, commit := m.end(), m.wal.state.GetCommit()
	if end.Index == 0 { // the first entry defines the membership; without it no leader can ever be elected
		return tornf("its log has no entry: etcd ended before it wrote the first one, or before the leader sent any")
	}
	if commit > end.Index {
		return tornf("the log says that %d is committed, and ends at %d", commit, end.Index)
	}
	if m.db.index > end.Index {
		return tornf("the database holds what was applied up to %d, and the log ends at %d", m.db.index, end.Index)
	}
	if term := m.term(m.db.index); term != 0 && m.db.term != 0 && term != m.db.term {
		return tornf("entry %d is of term %d in the database and of %d in the log: they belong to different members",
			m.db.index, m.db.term, term)
	}
	if ids := m.configured(); len(ids) > 0 && !slices.ContainsFunc(ids, m.db.knows) {
		return tornf("the log has member %x, but the database has none of the log's members: they belong to different clusters", ids[0])
	}
	return nil
}

// configured returns the member IDs that appear in the log up to the last applied entry. The database may lack some of them, because
// etcd rejects some changes only when it applies them.
func (m *member) configured() []uint64 {
	conf := m.base.GetConfState()
	ids := slices.Concat(conf.GetVoters(), conf.GetLearners())
	for _, e := range m.entries {
		var change raftpb.ConfChange
		if e.GetIndex() <= m.db.index && e.GetType() == raftpb.EntryConfChange && proto.Unmarshal(e.Data, &change) == nil {
			ids = append(ids, change.GetNodeId())
		}
	}
	return ids
}

// term returns the term of a log entry, or 0 if there is no such entry.
func (m *member) term(index uint64) uint64 {
	switch {
	case index == m.base.GetIndex():
		return m.base.GetTerm()
	case index < m.base.GetIndex() || index > m.base.GetIndex()+uint64(len(m.entries)):
		return 0
	}
	return m.entries[index-m.base.GetIndex()-1].GetTerm()
}

// end returns the position of the last log entry.
func (m *member) end() Position {
	index := m.base.GetIndex() + uint64(len(m.entries))
	return Position{Term: m.term(index), Index: index, Revision: m.db.revision}
}

// reach returns the revision after applying the whole log. It is an upper bound, because a transaction may change nothing.
func (m *member) reach() int64 {
	highest := max(1, m.db.revision) // revisions start at 1
	for _, e := range m.entries {
		if e.GetIndex() > m.db.index && writes(e) {
			highest++
		}
	}
	return highest
}

// writes reports whether an entry may raise the revision.
func writes(e *raftpb.Entry) bool {
	request, _ := requestOf(e) // checkEntryVersion has read it before
	if request == nil {
		return false
	}
	return request.Put != nil || request.DeleteRange != nil || request.Txn != nil || request.LeaseRevoke != nil
}

func (m *member) report() report {
	return report{
		Found:  Found{State: Sound, Position: m.end(), Reach: m.reach(), ID: m.wal.node},
		Member: m.db.name(m.wal.node), Members: m.db.members,
	}
}

package restore

import (
	"crypto/fips140"
	"encoding/json"
	"errors"
	"fmt"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/client/pkg/v3/types"
	"go.etcd.io/etcd/server/v3/etcdserver"
	"go.etcd.io/etcd/server/v3/etcdserver/api/membership"
	"go.etcd.io/etcd/server/v3/etcdserver/api/snap"
	"go.etcd.io/etcd/server/v3/storage/wal"
	"go.etcd.io/etcd/server/v3/storage/wal/walpb"
	"go.etcd.io/raft/v3/raftpb"
	"go.uber.org/zap"
	"google.golang.org/protobuf/proto"
)

// A restored member's log starts with a single entry, which adds it as the only member.
const (
	firstIndex uint64 = 1
	firstTerm  uint64 = 1
)

// writeRaftState writes the raft log and raft snapshot of the new cluster, which do not depend on the database. It runs first, because
// later its syncs would queue behind gigabytes of writes to the same disk.
func (b *build) writeRaftState() error {
	urls, err := types.NewURLsMap(b.Name + "=" + b.PeerURL)
	if err != nil {
		return fmt.Errorf("peer URL %s: %w", b.PeerURL, err)
	}
	var cluster *membership.RaftCluster
	fips140.WithoutEnforcement(func() { // etcd derives its IDs with SHA-1, which protects nothing
		cluster, err = membership.NewClusterFromURLsMap(zap.NewNop(), b.Token, urls)
	})
	if err != nil {
		return fmt.Errorf("cluster: %w", err)
	}
	b.member = cluster.MemberByName(b.Name)
	id := uint64(b.member.ID)
	metadata, err := proto.Marshal(&etcdserverpb.Metadata{NodeID: new(id), ClusterID: new(uint64(cluster.ID()))})
	if err != nil {
		return fmt.Errorf("log: %w", err)
	}
	state := &raftpb.ConfState{Voters: []uint64{id}}
	if err := b.writeLog(metadata, state); err != nil {
		return fmt.Errorf("log: %w", err)
	}
	if err := b.step("write raft snapshot"); err != nil {
		return err
	}
	err = snap.New(zap.NewNop(), b.snapDir()).SaveSnap(&raftpb.Snapshot{
		Data:     etcdserver.GetMembershipInfoInV2Format(zap.NewNop(), cluster),
		Metadata: &raftpb.SnapshotMetadata{Index: new(firstIndex), Term: new(firstTerm), ConfState: state},
	})
	if err != nil {
		return fmt.Errorf("raft snapshot: %w", err)
	}
	return nil
}

func (b *build) writeLog(metadata []byte, state *raftpb.ConfState) (err error) {
	member, err := json.Marshal(b.member)
	if err != nil {
		return err
	}
	id := uint64(b.member.ID)
	change, err := proto.Marshal(&raftpb.ConfChange{Type: new(raftpb.ConfChangeAddNode), NodeId: new(id), Context: member})
	if err != nil {
		return err
	}
	if err := b.step("create log"); err != nil {
		return err
	}
	w, err := wal.Create(zap.NewNop(), b.walDir(), metadata)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, w.Close()) }()
	if err := b.step("write log"); err != nil {
		return err
	}
	entry := &raftpb.Entry{Type: new(raftpb.EntryConfChange), Term: new(firstTerm), Index: new(firstIndex), Data: change}
	if err := w.Save(&raftpb.HardState{Term: new(firstTerm), Vote: new(id), Commit: new(firstIndex)}, []*raftpb.Entry{entry}); err != nil {
		return err
	}
	return w.SaveSnapshot(&walpb.Snapshot{Index: new(firstIndex), Term: new(firstTerm), ConfState: state})
}

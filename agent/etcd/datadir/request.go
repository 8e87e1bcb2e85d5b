package datadir

import (
	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
)

// requestOf returns the request in a log entry, or nil if the entry has none of the v3 API.
func requestOf(e *raftpb.Entry) (*etcdserverpb.InternalRaftRequest, error) {
	if e.GetType() != raftpb.EntryNormal || len(e.Data) == 0 || isV2(e.Data) {
		return nil, nil
	}

	var request etcdserverpb.InternalRaftRequest
	if err := proto.Unmarshal(e.Data, &request); err != nil {
		return nil, err
	}
	return &request, nil
}

// isV2 recognises a request of the v2 API, with which etcd 3.5 announces members and versions. Its method is field 2, which no v3
// request has.
func isV2(data []byte) bool {
	for {
		field, kind, size := protowire.ConsumeField(data)
		if size < 0 {
			return false
		}
		if field == 2 {
			return kind == protowire.BytesType
		}
		data = data[size:]
	}
}

package datadir

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/server/v3/storage/wal"
	"go.etcd.io/etcd/server/v3/storage/wal/walpb"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"
)

// walContents is etcd's write-ahead log (WAL), as read from its files.
//
// etcd's wal.Verify and wal.ValidSnapshotEntries treat any truncated file as the end of the log, even where etcd would fail to start, and
// they do not return the last entry. This package therefore reads the records itself, with etcd's decoder and startup rules: only the
// last file may end in a partial record, which is dropped.
type walContents struct {
	files    []walFile
	metadata []byte
	node     uint64 // the ID of the member that owns the log
	state    raftpb.HardState
	snaps    []*walpb.Snapshot // the committed snapshots
}

type walFile struct {
	path            string
	sequence, first uint64
}

func readWAL(dir string) (*walContents, error) {
	files, err := listWALFiles(dir)
	if err != nil {
		return nil, err
	}
	j := &walContents{files: files}
	if err := scan(files, j.readRecord); err != nil {
		return nil, err
	}
	if j.metadata == nil {
		return nil, tornf("%s: no metadata record", filepath.Base(files[0].path))
	}
	var metadata etcdserverpb.Metadata
	if err := proto.Unmarshal(j.metadata, &metadata); err != nil {
		return nil, tornf("metadata record: %v", err)
	}
	j.node = metadata.GetNodeID()
	j.snaps = slices.DeleteFunc(j.snaps, func(s *walpb.Snapshot) bool { return s.GetIndex() > j.state.GetCommit() })
	return j, nil
}

// readRecord processes the records that are not entries.
func (j *walContents) readRecord(r *walpb.Record) error {
	switch r.GetType() {
	case wal.MetadataType:
		if j.metadata != nil && !bytes.Equal(j.metadata, r.Data) {
			return errors.New("it belongs to a different member than the previous file")
		}
		j.metadata = append([]byte{}, r.Data...)
	case wal.StateType:
		return proto.Unmarshal(r.Data, &j.state)
	case wal.SnapshotType:
		var s walpb.Snapshot
		if err := proto.Unmarshal(r.Data, &s); err != nil {
			return err
		}
		j.snaps = append(j.snaps, &s)
	case wal.EntryType, wal.CrcType:
	default:
		return fmt.Errorf("a record of unknown type %d", r.GetType())
	}
	return nil
}

// entries returns the entries after a snapshot, without those that were later overwritten. It drops the payload of normal entries up to
// applied.
func (j *walContents) entries(after *walpb.Snapshot, applied uint64) ([]*raftpb.Entry, error) {
	from := len(j.files) - 1
	for from >= 0 && j.files[from].first > after.GetIndex() {
		from--
	}
	if from < 0 {
		return nil, tornf("the log begins at %d, and the snapshot ends at %d", j.files[0].first, after.GetIndex())
	}
	var entries []*raftpb.Entry
	known := false
	err := scan(j.files[from:], func(r *walpb.Record) error {
		switch r.GetType() {
		case wal.SnapshotType:
			var s walpb.Snapshot
			if err := proto.Unmarshal(r.Data, &s); err != nil {
				return err
			}
			if s.GetIndex() == after.GetIndex() && s.GetTerm() != after.GetTerm() {
				return fmt.Errorf("the snapshot at %d is of term %d, not %d", s.GetIndex(), s.GetTerm(), after.GetTerm())
			}
			known = known || s.GetIndex() == after.GetIndex()
		case wal.EntryType:
			var e raftpb.Entry
			if err := proto.Unmarshal(r.Data, &e); err != nil {
				return err
			}
			if e.GetIndex() <= after.GetIndex() {
				return nil
			}
			place := e.GetIndex() - after.GetIndex() - 1
			if place > uint64(len(entries)) {
				return fmt.Errorf("entry %d follows entry %d", e.GetIndex(), after.GetIndex()+uint64(len(entries)))
			}
			if err := checkEntryVersion(&e); err != nil {
				return err
			}
			if e.GetType() == raftpb.EntryNormal && e.GetIndex() <= applied {
				e.Data = nil
			}
			entries = append(entries[:place], &e)
		}
		return nil
	})
	if err == nil && !known {
		err = tornf("the log has no record of the snapshot at %d", after.GetIndex())
	}
	return entries, err
}

// listWALFiles returns the WAL files in order. Like etcd, it ignores other files, such as preallocated ones.
func listWALFiles(dir string) ([]walFile, error) {
	listed, err := os.ReadDir(dir)
	if err != nil {
		return nil, err
	}
	var files []walFile
	for _, entry := range listed {
		f := walFile{path: filepath.Join(dir, entry.Name())}
		n, err := fmt.Sscanf(entry.Name(), "%016x-%016x.wal", &f.sequence, &f.first)
		if err != nil || n != 2 || filepath.Ext(entry.Name()) != ".wal" {
			continue
		}
		if last := len(files) - 1; last >= 0 && files[last].sequence+1 != f.sequence {
			return nil, tornf("a file is missing between %s and %s", filepath.Base(files[last].path), entry.Name())
		}
		files = append(files, f)
	}
	if len(files) == 0 {
		return nil, tornf("it has no file")
	}
	return files, nil
}

// scan reads the records of log files.
func scan(files []walFile, each func(*walpb.Record) error) error {
	sum := uint32(0)
	for i, f := range files {
		err := scanFile(f.path, &sum, each)
		if i == len(files)-1 && errors.Is(err, io.ErrUnexpectedEOF) {
			return nil // etcd truncates this record: it was never synced, so it was never acknowledged
		}
		if err != nil {
			return classify(filepath.Base(f.path), err)
		}
	}
	return nil
}

// scanFile reads one file, continuing the checksum of the previous file.
func scanFile(path string, sum *uint32, each func(*walpb.Record) error) error {
	file, err := openRegular(path)
	if err != nil {
		return err
	}
	defer file.Close()
	decoder := wal.NewDecoder(reader{file})
	decoder.UpdateCRC(*sum)
	var r walpb.Record
	for begun := false; ; begun = true {
		err := decoder.Decode(&r)
		if !begun && (err != nil && isEnd(err) || err == nil && r.GetType() != wal.CrcType) {
			return tornf("it has no WAL header")
		}
		if errors.Is(err, io.EOF) {
			*sum = decoder.LastCRC()
			return nil
		}
		if err != nil {
			return err
		}
		if r.GetType() == wal.CrcType {
			if last := decoder.LastCRC(); last != 0 && r.Validate(last) != nil {
				return tornf("it does not follow the previous file: records are missing")
			}
			decoder.UpdateCRC(r.GetCrc())
		}
		if err := each(&r); err != nil {
			return classify(fmt.Sprintf("the record before byte %d", decoder.LastOffset()), err)
		}
	}
}

func isEnd(err error) bool { return errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) }

// reader adapts a file to etcd's decoder.
type reader struct{ *os.File }

func (r reader) FileInfo() (fs.FileInfo, error) { return r.Stat() }

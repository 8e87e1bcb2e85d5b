// Package datadir manages the directory of one etcd member. It inspects the data, checks that it is sound, and sets it aside.
//
// A decision never deletes data. Data that must not be started is renamed instead.
//
//	<dir>/member.json        the marker: whose data this is
//	<dir>/data/member/...    etcd's own data directory is <dir>/data
//	<dir>/data.part          a restore or rescue that is in progress or was interrupted
//	<dir>/aside-<time>/      data that was set aside, with its marker
//	<dir>/rescue.tmp         the output of Extract; it may be removed at any time
//	<dir>/VOLUME-NOT-MOUNTED  all of this is on a volume, which is not mounted
package datadir

import (
	"path/filepath"
)

// The names of the entries in a member's directory.
const (
	markerName  = "member.json"
	dataName    = "data"
	partName    = "data.part"
	asidePrefix = "aside-"
	scratchName = "rescue.tmp"
)

// Data returns etcd's data directory in a member's directory.
func Data(dir string) string { return filepath.Join(dir, dataName) }

// Database returns the path of etcd's database in a member's directory.
func Database(dir string) string { return filepath.Join(Data(dir), "member", "snap", "db") }

// Part returns the path at which a restore or rescue builds a data directory before renaming it to Data.
func Part(dir string) string { return filepath.Join(dir, partName) }

// Scratch returns Extract's working directory. It never holds the only copy of any data.
func Scratch(dir string) string { return filepath.Join(dir, scratchName) }

// MarkerPath returns the path of the marker. It is next to the data, so the two move together with a volume.
func MarkerPath(dir string) string { return filepath.Join(dir, markerName) }

// Marker identifies the lineage and member that the data belongs to. It is written durably before etcd starts.
type Marker struct {
	UID        string `json:"uid"`
	Generation int    `json:"generation"`
	Member     string `json:"member"` // the member's name, given once
	Token      string `json:"token"`  // etcd's initial cluster token
	Instance   string `json:"instance,omitempty"`
	// Fresh marks the first member of a generation until it has served. Only a fresh member may be started as "new".
	Fresh bool `json:"fresh,omitempty"`
	// PeerURL is set if the member has joined by address, as it does during a move.
	PeerURL string `json:"peerURL,omitempty"`
}

// State is what a data directory holds.
type State string

// The states of a data directory.
const (
	Empty State = "empty" // no member in it
	Sound State = "sound"
	Torn  State = "torn" // it must not be started
	Busy  State = "busy" // etcd runs on it; it was checked when it started
)

// Position is the end of a member's log. Positions are ordered by term, then by index. The later of two logs has every committed entry
// that the other has.
type Position struct {
	Term     uint64 `json:"term"`
	Index    uint64 `json:"index"`
	Revision int64  `json:"revision,omitempty"` // of the keys applied so far; the log may go further
	// Behind means that the backups are ahead of the whole log. The member then does not start until a quorum responds.
	Behind bool `json:"behind,omitempty"`
}

// Less reports whether p is behind q.
func (p Position) Less(q Position) bool {
	return p.Term < q.Term || p.Term == q.Term && p.Index < q.Index
}

// Found is the result of Inspect.
type Found struct {
	State    State    `json:"state"`
	Why      string   `json:"why,omitempty"` // why it is torn
	Marker   *Marker  `json:"marker,omitempty"`
	Position Position `json:"position,omitzero"` // of sound data
	// Reach is an upper bound on the revision of sound data: the database's revision, plus one for each unapplied write in the log.
	Reach int64 `json:"reach,omitempty"`
	// ID is the etcd member ID. It is only set for sound data.
	ID uint64 `json:"id,omitempty"`
}

package etcd

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/google/renameio/v2"

	"rekindle/agent/plan"
)

// Notes remembers that this node recorded a member's data as lost, or recorded its log position. Notes are kept on the node's own disk,
// not on the member's volume. The data must not be started until the node has withdrawn the report in the record.
type Notes interface {
	Has(member plan.Etcd) (bool, error)
	Set(member plan.Etcd, text string) error
	Clear(member plan.Etcd) error
}

// FileNotes implements Notes with files in a directory.
type FileNotes struct{ Dir string }

func (n FileNotes) path(member plan.Etcd) string {
	return filepath.Join(n.Dir, "etcd-"+member.Name+".reported")
}

// Has implements Notes.
func (n FileNotes) Has(member plan.Etcd) (bool, error) {
	_, err := os.Stat(n.path(member))
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	return err == nil, err
}

// Set implements Notes.
func (n FileNotes) Set(member plan.Etcd, text string) error {
	if err := os.MkdirAll(n.Dir, 0o755); err != nil {
		return err
	}
	return renameio.WriteFile(n.path(member), []byte(text+"\n"), 0o600)
}

// Clear implements Notes.
func (n FileNotes) Clear(member plan.Etcd) error {
	if err := os.Remove(n.path(member)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

package etcd

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"rekindle/agent/plan"
	"rekindle/internal/osfile"
)

// Reports remembers that this node has reported a member's data as lost, or has reported its log position. That is stored on the node's
// own disk, not on the member's volume. The data must not be started until the node has withdrawn the report in the record.
type Reports interface {
	Has(member plan.Etcd) (bool, error)
	Set(member plan.Etcd, text string) error
	Clear(member plan.Etcd) error
}

// ReportFiles implements Reports with files in a directory.
type ReportFiles struct{ Dir string }

func (f ReportFiles) path(member plan.Etcd) string {
	return filepath.Join(f.Dir, "etcd-"+member.Name+".reported")
}

// Has implements Reports.
func (f ReportFiles) Has(member plan.Etcd) (bool, error) {
	_, err := os.Stat(f.path(member))
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	return err == nil, err
}

// Set implements Reports.
func (f ReportFiles) Set(member plan.Etcd, text string) error {
	if err := os.MkdirAll(f.Dir, 0o755); err != nil {
		return err
	}
	return osfile.WriteDurably(f.path(member), []byte(text+"\n"), 0o600)
}

// Clear implements Reports.
func (f ReportFiles) Clear(member plan.Etcd) error {
	if err := os.Remove(f.path(member)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

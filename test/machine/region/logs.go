package region

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

// logsSuffix names the directory that keeps /var/log of a machine that has ended.
const logsSuffix = ".logs"

// keepLogs takes the logs off the disk of a machine that has ended. One that has not booted has none.
func (m *Machine) keepLogs() {
	_ = os.Rename(filepath.Join(m.dir, "disk/var/log"), m.dir+logsSuffix)
	_ = os.RemoveAll(filepath.Join(m.dir+logsSuffix, "kubernetes")) // the audit log is large
}

// SaveLogs writes the journals and the pods' logs of all machines that have ended into a directory.
func (r *Region) SaveLogs(dir string) error {
	all, err := filepath.Glob(filepath.Join(r.Dir, "machines", "*"+logsSuffix))
	errs := []error{err, os.MkdirAll(dir, 0o755)}
	for _, from := range all {
		errs = append(errs, saveLogs(from, dir))
	}
	return errors.Join(errs...)
}

// MoveLogs is SaveLogs for one instance that has ended, and frees the space of its journal.
func (r *Region) MoveLogs(id, dir string) error {
	from := filepath.Join(r.Dir, "machines", id+logsSuffix)
	return errors.Join(os.MkdirAll(dir, 0o755), saveLogs(from, dir), os.RemoveAll(from))
}

func saveLogs(from, dir string) error {
	to := filepath.Join(dir, strings.TrimSuffix(filepath.Base(from), logsSuffix))
	journal, _ := exec.Command("journalctl", "--directory", from+"/journal", "--output=short-precise", "--no-hostname").CombinedOutput()
	err := errors.Join(os.WriteFile(to+".journal", journal, 0o644), os.RemoveAll(to))
	_ = os.CopyFS(to, os.DirFS(from+"/pods")) // it may have run no pod
	return err
}

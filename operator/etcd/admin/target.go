package admin

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
)

// DataRoot is the parent of the members' directories.
const DataRoot = "/var/lib/etcd"

// CheckTarget rejects a directory that a manual restore must not touch: one that is not empty, or that the agent manages. roots are the
// host paths that hold the members' directories.
func CheckTarget(dir string, roots ...string) error {
	abs, err := resolve(dir)
	if err != nil {
		return err
	}
	for _, root := range roots {
		managed, err := resolve(root)
		if err != nil {
			return err
		}
		if inside, err := filepath.Rel(managed, abs); err == nil && filepath.IsLocal(inside) {
			return fmt.Errorf("%s is below %s, which the agent manages: restore to another directory; "+
				"masters restore by themselves, see `rekindle etcd recover`", dir, root)
		}
	}
	entries, err := os.ReadDir(abs)
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	if len(entries) > 0 {
		return fmt.Errorf("%s exists and is not empty: give a directory that does not exist yet", dir)
	}
	return nil
}

// resolve returns the absolute path with symbolic links resolved, even if its last elements do not exist.
func resolve(path string) (string, error) {
	abs, err := filepath.Abs(path)
	if err != nil {
		return "", err
	}
	followed, err := filepath.EvalSymlinks(abs)
	if !errors.Is(err, os.ErrNotExist) || filepath.Dir(abs) == abs { // on Windows the drive may be missing
		return followed, err
	}
	above, err := resolve(filepath.Dir(abs))
	return filepath.Join(above, filepath.Base(abs)), err
}

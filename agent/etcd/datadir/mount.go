package datadir

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
)

// NotMounted is the name of a file in a volume's mount point. It is only visible while the volume is not mounted.
const NotMounted = "VOLUME-NOT-MOUNTED"

// checkMounted returns an error if a member's directory belongs on a volume that is not mounted.
func checkMounted(dir string) error {
	for at := dir; ; at = filepath.Dir(at) {
		_, err := os.Lstat(filepath.Join(at, NotMounted))
		if err == nil {
			return fmt.Errorf("the volume of %s is not mounted: see `rekindle status`; if there is no volume any more, remove %s",
				at, filepath.Join(at, NotMounted))
		}
		if err := ignoreAbsent(err); err != nil {
			return err
		}
		if at == filepath.Dir(at) {
			return nil
		}
	}
}

// rejectKopsData refuses a directory that looks empty, but has the data of kOps' etcd-manager, which is in data/<cluster token>.
func rejectKopsData(dir string) error {
	found, err := filepath.Glob(filepath.Join(Data(dir), "*", "member"))
	if err != nil || len(found) == 0 {
		return err
	}
	data := filepath.Dir(found[0])
	return errors.New("kOps' etcd-manager left its data in " + data + ": see \"Volumes of kOps\" in docs/guides/volumes.md")
}

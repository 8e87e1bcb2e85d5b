package restore

import (
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"rekindle/agent/etcd/datadir"
)

// inherit holds all open files below dir for a second, as a child process does that is slow to reach exec.
func inherit(dir string) error {
	links, err := filepath.Glob("/proc/self/fd/*")
	if err != nil {
		return err
	}
	for _, link := range links {
		if path, _ := os.Readlink(link); !strings.HasPrefix(path, dir) {
			continue
		}
		fd, _ := strconv.Atoi(filepath.Base(link))
		if copied, err := syscall.Dup(fd); err == nil { // or it was closed meanwhile
			time.AfterFunc(time.Second, func() { _ = syscall.Close(copied) })
		}
	}
	return nil
}

func TestNoLockOutlivesARestore(t *testing.T) {
	blobs, entry := fixture(t)
	for _, step := range []string{"write log", "rewrite db"} {
		b, reached := newBuild(order(t, entry)), false
		b.step = func(what string) error {
			if what != step {
				return nil
			}
			reached = true
			return inherit(b.Part)
		}
		if _, err := b.restore(deadline(t), blobs); err != nil || !reached {
			t.Fatalf("%s: reached: %t, %v", step, reached, err)
		}
		if locked, err := datadir.Running(filepath.Dir(b.Dir)); locked || err != nil {
			t.Errorf("after a fork at %q, the data looks as if etcd ran on it (%v)", step, err)
		}
	}
}

func TestThePathIsNoPattern(t *testing.T) {
	blobs, entry := fixture(t)
	o := order(t, entry)
	o.Dir, o.Part = o.Dir+"[", o.Part+"["
	if _, err := Restore(deadline(t), blobs, o); err != nil {
		t.Fatal(err)
	}
}

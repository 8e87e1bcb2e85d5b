package osfile

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"testing"
)

func TestLocks(t *testing.T) {
	for _, c := range []struct {
		held, asked LockMode
		want        error
	}{{Shared, Shared, nil}, {Shared, Exclusive, ErrLocked}, {Exclusive, Shared, ErrLocked}, {Exclusive, Exclusive, ErrLocked}} {
		dir := t.TempDir()
		first, errFirst := OpenToLock(dir)
		second, errSecond := OpenToLock(dir)
		if err := errors.Join(errFirst, errSecond, Lock(first, c.held)); err != nil {
			t.Fatal(err)
		}

		if err := TryLock(second, c.asked); !errors.Is(err, c.want) {
			t.Errorf("mode %d beside %d: got %v, want %v", c.asked, c.held, err, c.want)
		}
		if err := errors.Join(first.Close(), TryLock(second, c.asked), second.Close()); err != nil {
			t.Errorf("mode %d after the first file was closed: %v", c.asked, err)
		}
	}
}

func TestAFailedReplacementKeepsTheFile(t *testing.T) {
	dir, broken := t.TempDir(), errors.New("broken")
	path := filepath.Join(dir, "file")
	if err := errors.Join(WriteFile(path, []byte("first"), 0o600, dir), WriteFile(path, []byte("second"), 0o600, dir)); err != nil {
		t.Fatal(err)
	}

	err := Replace(path, 0o600, dir, func(w io.Writer) error {
		_, err := w.Write([]byte("thi"))
		return errors.Join(err, broken)
	})
	data, _ := os.ReadFile(path)
	entries, _ := os.ReadDir(dir)
	if !errors.Is(err, broken) || string(data) != "second" || len(entries) != 1 {
		t.Errorf("got %v, %q and %d files, want the error, the second content and one file", err, data, len(entries))
	}
}

func TestRenameNewKeepsAnEmptyDirectory(t *testing.T) {
	if err := RenameNew(t.TempDir(), t.TempDir()); !errors.Is(err, fs.ErrExist) {
		t.Errorf("got %v, want %v", err, fs.ErrExist)
	}
}

func TestMode(t *testing.T) {
	if got, want := Mode(0o7754), fs.ModeSetuid|fs.ModeSetgid|fs.ModeSticky|0o754; got != want {
		t.Errorf("got %v, want %v", got, want)
	}
}

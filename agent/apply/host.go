package apply

import (
	"context"

	"rekindle/agent/plan"
)

// Host is the machine's filesystem. It resolves the plan's paths under its root and never follows links out of it. Package host
// implements it.
type Host interface {
	// Path maps path to the real filesystem.
	Path(path string) (string, error)
	// Stat describes the entry at path.
	Stat(path string) (Entry, error)
	// Read reads a file.
	Read(path string) ([]byte, error)
	// Sum returns the hex-encoded sha256 of a file.
	Sum(ctx context.Context, path string) (string, error)
	// List returns the sorted names in a directory, or none if it does not exist.
	List(path string) ([]string, error)
	// Mkdir makes one directory.
	Mkdir(path string, mode plan.Mode) error
	// Chmod sets the mode of a file or directory.
	Chmod(path string, mode plan.Mode) error
	// Write stages all files and then renames them into place. It returns the renamed paths, even on error. The directories must exist.
	Write(ctx context.Context, files ...File) (written []string, err error)
	// Stage writes the files' temporary copies, and returns the moves with which Write puts them in place. Sweep discards them.
	Stage(ctx context.Context, files ...File) (moves []File, err error)
	// Block writes content in place between markers in a file that other programs also edit. HasBlock reports whether it is there.
	Block(ctx context.Context, path, marker string, content []byte) (changed bool, err error)
	HasBlock(path, marker string, content []byte) (bool, error)
	// Sync flushes files that were written with DeferSync.
	Sync(ctx context.Context, paths ...string) error
	// Remove removes a file, a link or an empty directory. For a missing path or a non-empty directory it does nothing and returns nil.
	Remove(path string) error
	// RemoveAll recursively removes a directory that only the agent has used.
	RemoveAll(path string) error
	// Keep durably gives the file or link at path a second name, which it returns. label tells several such names apart.
	Keep(ctx context.Context, path, label string) (kept string, err error)
	// PutBack atomically makes path the entry that Keep has kept, which stays kept. It does nothing if that is gone.
	PutBack(ctx context.Context, kept, path string) (changed bool, err error)
	// Relabel gives entries, and all entries below trees, the labels of SELinux's policy. It skips paths that do not exist.
	Relabel(ctx context.Context, entries, trees []string) error
	// Sweep removes the temporary files that Stage or an interrupted Write has left for these paths.
	Sweep(paths ...string) error
}

// KeptDir is the name of the directories in which Host.Keep holds entries.
const KeptDir = ".rekindle-kept"

// The kinds of an Entry.
const (
	KindNone  = ""      // nothing is there
	KindFile  = "file"  // a regular file
	KindDir   = "dir"   // a directory, or a link to one
	KindLink  = "link"  // a link to anything else
	KindOther = "other" // a device, socket or pipe
)

// Entry describes what is at a path.
type Entry struct {
	Kind  string
	Mode  plan.Mode
	Link  string // where a link points
	Empty bool   // a directory with nothing in it
	Stamp Stamp
}

// Stamp is the metadata used to detect that a file changed without reading it.
type Stamp struct {
	Size  int64  `json:"size"`
	MTime int64  `json:"mtime"` // nanoseconds
	CTime int64  `json:"ctime"`
	Inode uint64 `json:"inode"`
}

// File is a file to write. Exactly one of Content and From is used.
type File struct {
	Path      string
	Mode      plan.Mode
	Content   []byte
	From      string // a file on the real filesystem, to be copied
	Move      bool   // From, which may be a link, is renamed into place instead
	DeferSync bool   // Sync will make it durable: large files should not hold up a boot
}

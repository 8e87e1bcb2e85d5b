package admin

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"rekindle/agent/etcd/backup"
	"rekindle/internal/osfile"
)

// Saved is a snapshot that was written to a file.
type Saved struct {
	Path     string `json:"path"`
	Size     int64  `json:"size"` // bytes, including the trailing checksum
	SHA256   string `json:"sha256"`
	Version  string `json:"version"`  // of the etcd that sent it
	Revision int64  `json:"revision"` // the member's revision before the download; the snapshot is at least this recent
}

// statusLimit is the timeout of the status request that precedes the snapshot.
const statusLimit = 30 * time.Second

// Save writes a snapshot of one member to a new file, as `etcdctl snapshot save` does: the database followed by its SHA-256, which Save
// verifies. The file only appears once it is complete.
func Save(ctx context.Context, from backup.Source, path string, progress func(done, total int64)) (saved Saved, err error) {
	if _, err := os.Lstat(path); err == nil {
		return saved, fmt.Errorf("%s exists: give another name", path)
	}
	limited, cancel := context.WithTimeout(ctx, statusLimit)
	defer cancel()
	status, err := from.Status(limited, from.Endpoints()[0])
	if err != nil {
		return saved, fmt.Errorf("status: %w", err)
	}
	part, err := os.CreateTemp(filepath.Dir(path), "."+filepath.Base(path)+".part-")
	if err != nil {
		return saved, err
	}
	defer func() {
		if err != nil {
			err = errors.Join(err, os.Remove(part.Name()))
		}
	}()
	defer part.Close()
	size := int64(0)
	sum, err := backup.Download(ctx, from, part, func(done int64) {
		size = done
		progress(done, max(done, status.DbSize))
	})
	if err == nil {
		err = errors.Join(part.Sync(), part.Close())
	}
	if err == nil {
		err = osfile.RenameNew(part.Name(), path)
	}
	if err == nil {
		err = osfile.Sync(filepath.Dir(path))
	}
	return Saved{Path: path, Size: size, SHA256: sum, Version: status.Version, Revision: status.Header.Revision}, err
}

package maintenance

import (
	"context"
	"fmt"
	"os"

	"rekindle/agent/etcd/backup"
	"rekindle/agent/etcd/datadir"
	"rekindle/agent/status"
	"rekindle/internal/human"
	"rekindle/internal/sleep"
)

// logRoom is what a new data directory needs besides its database: etcd allocates two log files of 64 MB.
const logRoom = 128 << 20

// watchRoom warns while the member's disk is too small for a rescue, until ctx ends.
func (c *Maintainer) watchRoom(ctx context.Context) {
	for wait := c.tuning.poll; sleep.About(ctx, wait) == nil; wait = c.tuning.housekeeping {
		dir, err := c.Path(c.Member.DataDir)
		if err != nil {
			continue
		}
		db, errDB := os.Stat(datadir.Database(dir))
		free, errFree := c.freeSpace(dir)
		if errDB == nil && errFree == nil {
			c.updateStatus(func(e *status.Etcd) { e.NoRoom = lacksRoom(c.Member.DataDir, db.Size(), free) })
		}
	}
}

func (c *Maintainer) freeSpace(dir string) (int64, error) {
	if c.free != nil {
		return c.free(dir)
	}
	return backup.FreeSpace(dir)
}

// lacksRoom returns the warning for a database of this size, or "". A rescue keeps the old data, copies the database, and may restore a
// backup beside both. The warning begins while the database can still grow by a quarter.
func lacksRoom(dir string, size, free int64) string {
	needed, growth := 2*size+logRoom, size/4
	switch {
	case free < needed:
		return fmt.Sprintf("%s has %s free, but a rescue or a rollback needs up to %s", dir, human.Bytes(free), human.Bytes(needed))
	case free-growth < needed+2*growth:
		return fmt.Sprintf("%s has %s free, and a rescue or a rollback needs up to %s: that no longer fits once the database grows",
			dir, human.Bytes(free), human.Bytes(needed))
	}
	return ""
}

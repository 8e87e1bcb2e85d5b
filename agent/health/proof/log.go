package proof

import (
	"os"
	"path"
	"time"

	"rekindle/agent/etcd/datadir"
	"rekindle/agent/host"
)

// LastWrite returns when the etcd member with this data directory last wrote to its log.
func LastWrite(h *host.Host, dataDir string) (last time.Time, err error) {
	wal, err := h.Path(path.Join(datadir.Data(dataDir), "member/wal"))
	if err != nil {
		return last, err
	}
	files, err := os.ReadDir(wal)
	if err != nil {
		return last, err
	}

	for _, file := range files {
		info, err := file.Info()
		if err != nil {
			return last, err
		}
		if info.ModTime().After(last) {
			last = info.ModTime()
		}
	}
	return last, nil
}

package guard

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"time"

	"rekindle/agent/host"
	"rekindle/agent/node"
)

// rekindle-guard.service names both files.
const (
	consentPath = node.StateDir + "/guard-consent.json"
	trialPath   = node.StateDir + "/guard-trial"
)

// consent is the agent's word that the machine may be ended if it does not boot.
type consent struct {
	At       time.Time `json:"at"`
	DataDirs []string  `json:"dataDirs"` // of etcd's members
	Watchdog bool      `json:"watchdog"` // the agent had armed it
}

func (c consent) write(ctx context.Context, h *host.Host) error {
	data, err := json.Marshal(c)
	if err != nil {
		return err
	}
	return node.WriteDurably(ctx, h, consentPath, data, 0o600)
}

func readConsent(h *host.Host) (c consent, err error) {
	data, err := h.Read(consentPath)
	if err != nil {
		return c, err
	}
	if err := json.Unmarshal(data, &c); err != nil {
		return c, fmt.Errorf("%s: %w", consentPath, err)
	}
	return c, nil
}

// lastWrite returns when etcd has last written to its log. It is zero for a volume that is not mounted yet, which outlives the machine.
func (c consent) lastWrite(h *host.Host) (last time.Time, err error) {
	for _, dir := range c.DataDirs {
		wal, err := h.Path(path.Join(dir, "member/wal"))
		if err != nil {
			return last, err
		}
		files, err := os.ReadDir(wal)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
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
	}
	return last, nil
}

// remove removes a file so that it does not return after a reset.
func remove(ctx context.Context, h *host.Host, name string) error {
	if !exists(h, name) {
		return nil
	}
	if err := h.Remove(name); err != nil {
		return err
	}
	return h.Sync(context.WithoutCancel(ctx), path.Dir(name))
}

func exists(h *host.Host, name string) bool {
	_, err := h.Read(name)
	return err == nil
}

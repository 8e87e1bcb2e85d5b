package guard

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"time"

	"rekindle/agent/health/proof"
	"rekindle/agent/host"
	"rekindle/agent/node"
)

// rekindle-guard.service names both files.
const (
	consentPath = node.StateDir + "/guard-consent.json"
	trialPath   = node.StateDir + "/guard-trial"
)

// Member is where a member of etcd has its data.
type Member struct {
	DataDir string `json:"dataDir"`
	Lasts   bool   `json:"lasts"` // the data is on a volume that outlives the machine, and that is mounted late in a boot
}

// consent is the agent's permission to power the machine off if it does not boot. A trial is a consent that the guard has renewed for one
// boot.
type consent struct {
	Covers   time.Time `json:"covers"` // a later write of etcd makes the consent void
	Members  []Member  `json:"members"`
	Watchdog bool      `json:"watchdog"` // the agent had armed the watchdog
}

func (c consent) write(ctx context.Context, h *host.Host, name string) error {
	data, err := json.Marshal(c)
	if err != nil {
		return err
	}
	return node.WriteDurably(ctx, h, name, data, 0o600)
}

// take removes a consent or a trial from the disk, and returns it with the time of etcd's last write. A void consent is an error.
func take(ctx context.Context, h *host.Host, name string) (c consent, written time.Time, err error) {
	data, err := h.Read(name)
	if err = errors.Join(err, remove(ctx, h, name)); err != nil {
		return c, written, err
	}
	if err := json.Unmarshal(data, &c); err != nil {
		return c, written, fmt.Errorf("%s: %w", name, err)
	}

	written, err = c.lastWrite(h)
	if err == nil {
		err = proof.MayGo(nil, proof.Log{Written: written, Covers: c.Covers})
	}
	return c, written, err
}

// lastWrite returns when etcd has last written to its log.
func (c consent) lastWrite(h *host.Host) (last time.Time, err error) {
	for _, member := range c.Members {
		written, err := proof.LastWrite(h, member.DataDir)
		if err != nil && (!member.Lasts || !errors.Is(err, fs.ErrNotExist)) {
			return last, err
		}
		if written.After(last) {
			last = written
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

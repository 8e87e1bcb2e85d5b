package admin

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"sync/atomic"

	"rekindle/agent/etcd/backup"
	"rekindle/agent/etcd/datadir"
	"rekindle/agent/etcd/delta"
	"rekindle/agent/etcd/restore"
	"rekindle/agent/store"
)

// Checked is the result of verifying a backup.
type Checked struct {
	Backup   string   `json:"backup"`
	Revision int64    `json:"revision"`
	Reaches  int64    `json:"reaches"` // the last revision that its intact deltas reach
	Deltas   int      `json:"deltas"`
	Chunks   int      `json:"chunks"`
	Bytes    int64    `json:"bytes"`   // of the database
	Damaged  []string `json:"damaged"` // what is wrong, one line each; empty: it is sound
	// Restored is the revision that a trial restore reached, before the revision bump; 0: none was tried.
	Restored int64    `json:"restored,omitempty"`
	Warnings []string `json:"warnings,omitempty"`
}

// Verify reads every byte of a backup: the manifest, the chunks and the deltas. Each delta must be intact, belong to this lineage, and
// follow the previous one. Damage is reported in the result; an error means that the check was inconclusive. progress, if not nil,
// receives the number of bytes read.
func (o *Operator) Verify(ctx context.Context, entry backup.Entry, progress func(done, total int64)) (Checked, error) {
	c := Checked{Backup: entry.ID, Revision: entry.Revision, Reaches: entry.Reaches(), Damaged: []string{}}
	blobs := &counted{Store: o.Store, onProgress: progress, total: entry.Snapshot}
	for _, d := range entry.Deltas {
		blobs.total += d.Stored
	}
	if !entry.Complete {
		c.Damaged = append(c.Damaged, "it is incomplete: it has no manifest, or no snapshot that belongs to it")
		return c, nil
	}
	through := &Operator{Store: blobs, Cluster: o.Cluster, Logger: o.Logger}
	manifest, err := backup.ReadManifest(ctx, o.Store, entry)
	if errors.Is(err, backup.ErrDamaged) {
		c.Damaged = append(c.Damaged, err.Error())
		return c, nil
	}
	if err != nil {
		return c, err
	}
	reached, broken := entry.Revision, false
	report, err := backup.Verify(ctx, blobs, entry, func(ctx context.Context, d backup.DeltaEntry) error {
		err := through.checkDelta(ctx, manifest, d)
		if err != nil {
			broken = true
		} else if d.Base <= reached {
			reached = max(reached, d.Last)
		}
		return err
	})
	if err != nil && !errors.Is(err, backup.ErrDamaged) {
		return c, err
	}
	c.Deltas, c.Chunks, c.Bytes, c.Damaged = report.Deltas, len(manifest.Chunks), manifest.Size, append(c.Damaged, report.Damaged...)
	if broken {
		c.Reaches = reached
	}
	if n := len(report.Stranded); n > 0 {
		c.Damaged = append(c.Damaged, fmt.Sprintf("%d deltas from revision %d on are unusable: there is a gap after revision %d",
			n, report.Stranded[0].Base, report.Reaches))
	}
	return c, nil
}

// checkDelta reads a whole delta and checks it against its key and the manifest.
func (o *Operator) checkDelta(ctx context.Context, m backup.Manifest, entry backup.DeltaEntry) error {
	d, err := o.delta(ctx, entry)
	switch {
	case errors.Is(err, delta.ErrDamaged), errors.Is(err, io.ErrUnexpectedEOF):
		return backup.Damaged(err)
	case err != nil:
		return err
	}
	if err := d.CheckOrigin(m, entry); err != nil {
		return backup.Damaged(fmt.Errorf("%s: %w", entry.Key, err))
	}
	return nil
}

// Rehearse runs a trial restore in a temporary directory under scratch.
func (o *Operator) Rehearse(ctx context.Context, entry backup.Entry, scratch string, offline datadir.Options, c *Checked, progress func(done, total int64)) (err error) {
	dir, err := os.MkdirTemp(scratch, "rekindle-verify-")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	result, err := restore.Trial(ctx, o.Store, dir, offline, restore.Options{Backup: entry, Log: o.Logger, Progress: progress})
	c.Restored, c.Warnings = result.Reached, result.Warnings
	if errors.Is(err, restore.ErrCorrupt) {
		c.Damaged = append(c.Damaged, err.Error())
		return nil
	}
	return err
}

// counted wraps a store and reports how many snapshot and delta bytes were read.
type counted struct {
	store.Store
	total      int64
	onProgress func(done, total int64)
	read       atomic.Int64
}

// Open implements store.Blobs.
func (c *counted) Open(ctx context.Context, key string, offset, length int64) (io.ReadCloser, error) {
	body, err := c.Store.Open(ctx, key, offset, length)
	if err != nil || c.onProgress == nil || strings.HasSuffix(key, ".json") {
		return body, err
	}
	return &counting{body, c}, nil
}

type counting struct {
	io.ReadCloser
	to *counted
}

func (c *counting) Read(p []byte) (int, error) {
	n, err := c.ReadCloser.Read(p)
	c.to.onProgress(c.to.read.Add(int64(n)), c.to.total)
	return n, err
}

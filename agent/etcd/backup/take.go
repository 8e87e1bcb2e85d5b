package backup

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"rekindle/agent/etcd/peers"
	"rekindle/agent/store"
)

// ErrNotNow means that the member must not be backed up in its current state. Try another member, or try later.
var ErrNotNow = errors.New("cannot take a backup now")

// cleanupTimeout limits the removal of an incomplete backup, which runs even if the context has ended.
const cleanupTimeout = 30 * time.Second

// Taker takes full backups of one cluster from one member. Takers on several nodes may run concurrently: their backups either have
// different keys or are identical.
type Taker struct{ Options }

// NewTaker validates the options and returns a Taker.
func NewTaker(o Options) (*Taker, error) {
	if err := o.complete(); err != nil {
		return nil, fmt.Errorf("backup: %w", err)
	}
	return &Taker{o}, nil
}

// Take downloads, inspects and uploads a snapshot, reads it back, and writes the manifest. The backup is complete once Take succeeds;
// until then a listing may show it as incomplete. Take never stops etcd and leaves nothing on disk.
//
// Callers branch on ErrNotNow and on errors from their Fence. All other errors can be retried.
func (t *Taker) Take(ctx context.Context) (Entry, Manifest, error) {
	entry, manifest, err := t.take(ctx)
	if errors.Is(err, errNameTaken) && t.OnSnapshot == nil {
		select {
		case <-ctx.Done():
		case <-time.After(time.Second):
			entry, manifest, err = t.take(ctx)
		}
	}
	if err != nil {
		return Entry{}, Manifest{}, fmt.Errorf("backup of etcd %s: %w", t.Cluster, err)
	}
	return entry, manifest, nil
}

// errNameTaken means that another member was backed up in the same second at the same revision, so the IDs collide.
var errNameTaken = errors.New("another backup has the same name")

func (t *Taker) take(ctx context.Context) (Entry, Manifest, error) {
	begun := t.now()
	status, err := t.status(ctx)
	if err != nil {
		return Entry{}, Manifest{}, err
	}
	s, err := t.snapshot(ctx, status.DbSize)
	if err != nil {
		return Entry{}, Manifest{}, err
	}
	defer s.release(ctx, t.Unhurried)
	found, err := inspect(s.File)
	if err != nil {
		return Entry{}, Manifest{}, err
	}
	spooled := t.now()
	manifest := t.describe(status, s, found, begun)
	entry, err := t.store(ctx, s, &manifest)
	if err != nil {
		return Entry{}, Manifest{}, err
	}
	t.Log.Info("backup taken", "etcd", t.Cluster, "backup", entry.ID, "revision", manifest.Revision, "bytes", manifest.Size,
		"stored", manifest.Stored, "spooled", spooled.Sub(begun).Round(time.Millisecond),
		"took", t.now().Sub(begun).Round(time.Millisecond))
	return entry, manifest, nil
}

// status queries the member's status and rejects a member whose data may be stale or corrupt. A member that is merely full is accepted.
func (t *Taker) status(ctx context.Context) (*clientv3.StatusResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, t.Stall)
	defer cancel()
	status, err := t.Etcd.Status(ctx, t.Etcd.Endpoints()[0])
	switch {
	case err != nil:
		return nil, fmt.Errorf("status of %s: %w", t.Member, err)
	case status.Header == nil:
		return nil, fmt.Errorf("status of %s: it has no header", t.Member)
	case status.IsLearner:
		return nil, fmt.Errorf("%w: %s is a learner", ErrNotNow, t.Member)
	}
	if problem := peers.HealthOf(t.Member, (*etcdserverpb.StatusResponse)(status)).Problem(); problem != "" {
		return nil, fmt.Errorf("%w: %s %s", ErrNotNow, t.Member, problem)
	}
	return status, nil
}

// snapshot downloads the database to a spool, which the caller closes.
func (t *Taker) snapshot(ctx context.Context, size int64) (*spool, error) {
	s, err := newSpool(t.SpoolDir)
	if err != nil {
		return nil, fmt.Errorf("spool: %w", err)
	}
	if err = checkSpace(t.SpoolDir, t.free, size+size/5+t.Reserve); err != nil {
		err = fmt.Errorf("spool: %w", err)
	} else {
		err = s.receive(ctx, t.Etcd, min(t.Rate, t.rate(size)), t.Stall, func() error { return checkSpace(t.SpoolDir, t.free, t.Reserve) })
	}
	if err != nil {
		return nil, errors.Join(err, s.Close())
	}
	return s, nil
}

func (t *Taker) describe(status *clientv3.StatusResponse, s *spool, found contents, taken time.Time) Manifest {
	return Manifest{
		Version: ManifestVersion, Cluster: t.Cluster, UID: t.UID, Generation: t.Generation, Member: t.Member,
		Taken: taken.UTC().Truncate(time.Second), ClusterID: fmt.Sprintf("%x", status.Header.ClusterId), Members: found.voters,
		EtcdVersion: status.Version, StorageVersion: found.storage,
		Revision: found.revision, CompactRevision: found.compact, Keys: found.keys, Size: s.size, SHA256: s.sha256,
	}
}

// store uploads the snapshot and the manifest. On failure it removes the snapshot, unless that may belong to a complete backup.
func (t *Taker) store(ctx context.Context, s *spool, m *Manifest) (Entry, error) {
	entry := Entry{
		Cluster: t.Cluster, ID: ID(m.Generation, m.Taken, m.Revision), Generation: m.Generation, Taken: m.Taken,
		Revision: m.Revision,
	}
	if t.OnSnapshot != nil {
		t.OnSnapshot(entry, *m)
	}
	created, err := t.upload(ctx, s, m, entry.SnapshotKey())
	if errors.Is(err, store.ErrConflict) { // the store refused it before all of it was read
		err = fmt.Errorf("%w: %w", errNameTaken, err)
	}
	if err != nil {
		return Entry{}, fmt.Errorf("upload: %w", err)
	}
	text, err := t.approve(ctx, m, entry)
	switch {
	case err != nil && created:
		err = errors.Join(err, t.discard(ctx, entry.SnapshotKey()))
	case err != nil:
		err = fmt.Errorf("%w: %w", errNameTaken, err)
	}
	if err != nil {
		return Entry{}, err
	}
	// The manifest may be written even if the store returns an error, so nothing is removed from here on.
	if err := t.writeOnce(ctx, entry.ManifestKey(), text); err != nil {
		return Entry{}, fmt.Errorf("manifest: %w", err)
	}
	entry.Complete, entry.Snapshot, entry.Stored, entry.Modified = true, m.Stored, m.Stored+int64(len(text)), t.now()
	err = t.writeReason(ctx, &entry)
	return entry, err
}

// uploadAttempts is the maximum number of uploads while the store returns ErrAgain.
const uploadAttempts = 3

// upload compresses and uploads the database. An existing object is either another node's or ours after a lost response; reading it back
// shows which.
func (t *Taker) upload(ctx context.Context, s *spool, m *Manifest, key string) (created bool, err error) {
	for range uploadAttempts {
		err = pipe(func(w io.Writer) (err error) {
			m.Chunks, err = s.compress(ctx, w, t.Workers, t.rate(s.size))
			return err
		}, func(r io.Reader) error {
			_, err := t.Blobs.Upload(ctx, key, r)
			return err
		})
		if !errors.Is(err, store.ErrAgain) {
			break
		}
	}
	if err != nil && (!errors.Is(err, store.ErrConflict) || len(m.Chunks) != len(s.blake3)) {
		return false, err
	}
	for _, chunk := range m.Chunks {
		m.Stored += chunk.Length
	}
	return err == nil, nil
}

// approve runs all checks that must pass before the manifest is written, and returns the encoded manifest.
func (t *Taker) approve(ctx context.Context, m *Manifest, entry Entry) ([]byte, error) {
	text, err := m.Encode()
	if err != nil {
		return nil, err
	}
	if err := t.check(ctx, m, entry.SnapshotKey()); err != nil {
		return nil, fmt.Errorf("check: %w", err)
	}
	if err := t.Fence(ctx); err != nil {
		return nil, fmt.Errorf("before the manifest: %w", err)
	}
	return text, nil
}

// check reads back what the store has, and compares it with what was sent.
func (t *Taker) check(ctx context.Context, m *Manifest, key string) error {
	listed, err := t.Blobs.Blobs(ctx, key)
	if err != nil {
		return err
	}
	if len(listed) != 1 || listed[0].Size != m.Stored {
		return fmt.Errorf("the store lists %v, want one object of %d bytes", listed, m.Stored)
	}
	r := reader{blobs: t.Blobs, key: key, manifest: m, workers: t.Workers, rate: t.rate(m.Size)}
	damaged, err := r.check(ctx)
	if err != nil {
		return err
	}
	if err := summary(damaged); err != nil {
		return fmt.Errorf("the stored snapshot is corrupt, or was written by another node: %w", err)
	}
	return nil
}

// writeOnce creates a small object. A conflict with an identical one means that our own write succeeded.
func (t *Taker) writeOnce(ctx context.Context, key string, text []byte) error {
	_, err := t.Records.Put(ctx, key, text, "")
	if !errors.Is(err, store.ErrConflict) {
		return err
	}
	there, _, readErr := t.Records.Get(ctx, key)
	if readErr == nil && bytes.Equal(there, text) {
		return nil
	}
	return errors.Join(err, readErr)
}

func (t *Taker) discard(ctx context.Context, key string) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), cleanupTimeout)
	defer cancel()
	err := t.Blobs.Remove(ctx, key)
	if err != nil && !errors.Is(err, store.ErrAbsent) {
		return fmt.Errorf("an incomplete backup remains until retention removes it: %w", err)
	}
	return nil
}

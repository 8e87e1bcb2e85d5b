package survival

import (
	"context"
	"encoding/json"
	"net/http"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"rekindle/agent/etcd"
	"rekindle/agent/etcd/backup"
	"rekindle/agent/status"
	"rekindle/internal/needs"
	"rekindle/test/fake/s3"
	"rekindle/test/lab/node"
)

// A backup written by a newer etcd blocks the restore even if others exist, and the status names it. Once it is deleted, the agent skips
// corrupt backups with a warning and restores the next one.
func TestBackupsThatDoNotServe(t *testing.T) {
	survive(t, Shape{Masters: 1}, func(ctx context.Context, c *Cluster) {
		nodes := c.Ready(ctx, 1)
		client := c.Client(nodes...)
		c.Write(ctx, client, "first", 20)
		c.Stored(ctx, 1)
		c.Write(ctx, client, "second", 1) // goes into a delta, so backups taken now rank above the agent's own
		before := c.Read(ctx, client)
		c.Stored(ctx, before.Revision)
		good := c.backups(ctx)[0]
		flipped, truncated, newer := c.take(ctx, nodes[0]), c.take(ctx, nodes[0]), c.take(ctx, nodes[0])
		for i, want := range []backup.Entry{newer, truncated, flipped, good} {
			if is := c.backups(ctx)[i]; is.ID != want.ID {
				t.Fatalf("backup %d is %s, want %s", i, is.ID, want.ID)
			}
		}
		// The last byte is part of a checksum. Flipping an earlier bit may have no effect: a compression match may just start at another zero.
		c.damage(ctx, flipped.SnapshotKey(), func(b []byte) []byte { b[len(b)-1] ^= 4; return b })
		c.damage(ctx, truncated.SnapshotKey(), func(b []byte) []byte { return b[:len(b)/2] })
		c.damage(ctx, newer.ManifestKey(), func(data []byte) []byte {
			var m backup.Manifest
			if err := json.Unmarshal(data, &m); err != nil {
				t.Fatal(err)
			}
			m.EtcdVersion, m.StorageVersion = "3.9.0", "3.9.0"
			data, err := m.Encode()
			if err != nil {
				t.Fatal(err)
			}
			return data
		})
		c.End(nodes...)
		fresh := c.launched(ctx, nodes)
		c.Step("newer", func(t *testing.T) {
			said := c.waits(ctx, fresh, func(said string) bool {
				return strings.Contains(said, "etcd 3.9.0 wrote it") && strings.Contains(said, newer.ID)
			})
			if record := c.Lineage(); record.State != etcd.Restoring || record.Generation != 2 {
				t.Errorf("%+v", record)
			}
			t.Logf("measured: %s", said)
		})
		if err := c.EmptyStore(ctx, store, strings.TrimSuffix(newer.ManifestKey(), "manifest.json")); err != nil {
			t.Fatal(err)
		}
		c.Step("truncated and flipped", func(t *testing.T) {
			c.Ready(ctx, 1)
			c.Restored(ctx, c.Client(fresh), 2, before)
			s := c.Says(ctx, fresh, "what it built", func(_ *status.Status, e *status.Etcd) bool { return e.Built != nil })
			built := s.Etcd[0].Built
			said := strings.Join(built.Warnings, "\n")
			if built.Backup != good.ID || !strings.Contains(said, flipped.ID) || !strings.Contains(said, truncated.ID) {
				t.Errorf("built of %s with warnings %q; want of %s and that %s and %s are corrupt", built.Backup, said, good.ID, flipped.ID, truncated.ID)
			}
			t.Logf("measured: restored %s, %s", built.Backup, said)
		})
	})
}

// backups returns the restore candidates of main, best first.
func (c *Cluster) backups(ctx context.Context) []backup.Entry {
	c.T.Helper()
	blobs, err := c.Store(store)
	if err != nil {
		c.T.Fatal(err)
	}
	entries, err := backup.List(ctx, blobs, "main")
	if err != nil {
		c.T.Fatal(err)
	}
	return backup.Candidates(entries, 1<<30)
}

// damage changes an object of the store.
func (c *Cluster) damage(ctx context.Context, key string, change func([]byte) []byte) {
	c.T.Helper()
	data, err := c.ReadStore(ctx, store, key)
	if err != nil {
		c.T.Fatal(err)
	}
	c.PutObject(ctx, key, change(data))
}

// take takes an extra full backup. It waits for the next second, because backup names contain the time.
func (c *Cluster) take(ctx context.Context, n *node.Node) backup.Entry {
	c.T.Helper()
	blobs, err := c.Store(store)
	if err != nil {
		c.T.Fatal(err)
	}
	record := c.Lineage()
	taker, err := backup.NewTaker(backup.Options{
		Etcd: c.Client(n), Blobs: blobs, Records: blobs, Cluster: "main", UID: record.UID, Generation: record.Generation,
		Member: record.Members[0].Name, SpoolDir: c.T.TempDir(), Fence: func(context.Context) error { return nil },
	})
	if err != nil {
		c.T.Fatal(err)
	}
	began := time.Now().Truncate(time.Second)
	c.Await(ctx, "another second", func() error { return atLeast(int(time.Since(began)), int(time.Second)) })
	entry, _, err := taker.Take(ctx)
	if err != nil {
		c.T.Fatal(err)
	}
	return entry
}

// The disk is first too small for a restore, and then fills up during one. The agent starts nothing, reports the problem, and continues
// once there is room.
func TestDiskFullInRestore(t *testing.T) {
	needs.Root(t)
	first := true
	shape := Shape{Masters: 1, Bake: func(c *Cluster, root string) error {
		if first {
			first = false
			return nil
		}
		return c.Small(root, smallDisk)
	}}
	survive(t, shape, func(ctx context.Context, c *Cluster) {
		nodes := c.Ready(ctx, 1)
		client := c.Client(nodes...)
		c.Write(ctx, client, "first", 1)
		c.Stored(ctx, 1) // so the bulk data goes into deltas, and the restore runs out of room on those
		c.fill(ctx, client)
		before := c.Read(ctx, client)
		c.Stored(ctx, before.Revision)
		c.End(nodes...)
		fresh := c.launched(ctx, nodes)
		refused := c.waits(ctx, fresh, func(said string) bool { return strings.Contains(said, "enlarge the volume") })

		slow := c.S3.Faults().Add(s3.Fault{
			Method: http.MethodGet, Path: "/" + bucket + "/" + prefix + "/etcd/main/backups/1/*", Do: s3.Latency(2 * time.Second),
		})
		c.size(largeDisk)
		c.Await(ctx, "a restore has begun", func() error {
			if _, err := os.Stat(fresh.Path("/var/lib/etcd/main/data.part/member/snap/db")); err != nil {
				return err
			}
			return c.tighten(1 << 20)
		})
		full := c.waits(ctx, fresh, func(said string) bool {
			// Skip the refusal that comes before any write: that error names no step.
			return strings.Contains(said, "no space left on device") && !strings.Contains(said, "data: no space left on device")
		})
		slow.Remove()
		start := time.Now()
		c.size(largeDisk)
		client = c.Client(c.Ready(ctx, 1)...)
		c.Restored(ctx, client, 2, before)
		t.Logf("measured: %v after there was room; before: %s; and %s", time.Since(start).Round(100*time.Millisecond), refused, full)
	})
}

// waits polls until the agent reports a wait whose text satisfies wanted, and returns the text.
func (c *Cluster) waits(ctx context.Context, n *node.Node, wanted func(said string) bool) (said string) {
	c.T.Helper()
	c.Says(ctx, n, "what it waits for", func(s *status.Status, _ *status.Etcd) bool {
		return slices.ContainsFunc(s.Waits, func(wait status.Pending) bool {
			said = wait.For
			return wanted(said)
		})
	})
	return said
}

// size resizes the small disks.
func (c *Cluster) size(bytes int64) {
	c.T.Helper()
	if err := c.resize(bytes); err != nil {
		c.T.Fatal(err)
	}
}

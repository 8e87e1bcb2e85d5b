package main

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"sync/atomic"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"rekindle/agent/etcd"
	"rekindle/internal/human"
	"rekindle/test/lab/keyspace"
	"rekindle/test/lab/node"
)

// Parameters of the data that a scene writes.
const (
	written   = "/demo/"
	fillKeys  = 2000
	fillSize  = 2 << 10
	leaseTime = time.Hour
)

// held is etcd's state before a failure.
type held struct {
	keyspace.State
	lease      clientv3.LeaseID
	generation int
}

// nothing is the progress function for steps that have no progress to show.
func nothing() string { return "" }

// write writes the scene's keys, one of them with a lease, and reads back all demo keys.
func (s *stage) write(ctx context.Context, client *clientv3.Client, scene string) (w held, err error) {
	prefix := written + scene + "/"
	err = s.during("write", nothing, func() (string, error) {
		if err := keyspace.Write(ctx, client, keyspace.Fill{Prefix: prefix, Keys: fillKeys, Size: fillSize}); err != nil {
			return "", err
		}
		lease, err := client.Grant(ctx, int64(leaseTime.Seconds()))
		if err != nil {
			return "", err
		}
		w.lease = lease.ID
		if err := keyspace.Write(ctx, client, keyspace.Fill{Prefix: prefix + "lease/", Keys: 1, Size: 16, Lease: lease.ID}); err != nil {
			return "", err
		}
		if w.State, err = keyspace.Read(ctx, client, written); err != nil {
			return "", err
		}
		return fmt.Sprintf("etcd holds %s keys (%s) and a new one-hour lease, at revision %s", count(w.Keys), human.Bytes(w.Bytes), count(w.Revision)), nil
	})
	return w, err
}

// stored waits until the writes are backed up in the store. Until then they would be lost with the last disk.
func (s *stage) stored(ctx context.Context, w *held) error {
	var now atomic.Pointer[string]
	look := func() string {
		if text := now.Load(); text != nil {
			return *text
		}
		return ""
	}
	return s.during("back up", look, func() (string, error) {
		record, err := s.etcd.Lineage(ctx)
		if err != nil {
			return "", err
		}
		w.generation = record.Generation
		has, err := s.etcd.AwaitStored(ctx, record.Generation, w.Revision, func(has keyspace.Stored) {
			text := fmt.Sprintf("the store has the writes up to revision %s of %s", count(has.Reaches), count(w.Revision))
			now.Store(&text)
		})
		return fmt.Sprintf("the store has every write: a backup of revision %s and %s (%s)",
			count(has.Backup), plural(has.Deltas, "delta"), human.Bytes(has.Bytes)), err
	})
}

// kill cuts the power of masters, all at once, and destroys their disks.
func (s *stage) kill(victims []*node.Node) (killed time.Time, err error) {
	killed = time.Now()
	err = s.during("kill", nothing, func() (string, error) {
		_, err := s.region.TerminateAll(node.IDs(victims))
		end := " is terminated, and its disk is gone"
		if len(victims) > 1 {
			end = " are terminated, and their disks are gone"
		}
		return strings.Join(node.IDs(victims), ", ") + end, err
	})
	return killed, err
}

// comeBack waits until the replacement masters serve etcd and are ready. It returns a client for all of them.
func (s *stage) comeBack(ctx context.Context, killed time.Time, want int, gone []*node.Node) (client *clientv3.Client, took time.Duration, err error) {
	fresh := func() []*node.Node { return s.but(gone) }
	look := func() string { return s.telling(fresh()) }
	err = s.during("rebuild", look, func() (string, error) {
		if client, err = s.etcd.AwaitServing(ctx, fresh); err != nil {
			return "", err
		}
		took = time.Since(killed)
		return "etcd answers again " + duration(took) + " after the kill", client.Close()
	})
	if err != nil {
		return nil, took, err
	}
	if err := s.ready(ctx, "ready", want, gone); err != nil {
		return nil, took, err
	}
	client, err = s.etcd.Dial(fresh()...)
	return client, took, err
}

// ready waits until want masters are ready, not counting those in gone.
func (s *stage) ready(ctx context.Context, name string, want int, gone []*node.Node) error {
	return s.during(name, func() string { return s.telling(s.but(gone)) }, func() (string, error) {
		nodes, err := s.region.AwaitMembers(ctx, "master", want, node.IDs(gone)...)
		if err != nil {
			return "", err
		}
		if err := node.AllReady(ctx, nodes); err != nil {
			return "", err
		}
		record, err := s.etcd.Lineage(ctx)
		if err != nil {
			return "", err
		}
		return "etcd has " + voters(record) + ": " + strings.Join(node.IDs(nodes), ", "), nil
	})
}

func voters(record *etcd.Lineage) string {
	n := 0
	for _, m := range record.Members {
		if !m.Learner && m.Lost == "" {
			n++
		}
	}
	if n == 1 {
		return "1 voter"
	}
	return fmt.Sprintf("%d voters", n)
}

// compare checks the restored state against the state before all masters were lost.
func (s *stage) compare(ctx context.Context, client *clientv3.Client, what string, before held, took time.Duration) error {
	after, err := keyspace.Read(ctx, client, written)
	if err != nil {
		return err
	}
	record, err := s.etcd.Lineage(ctx)
	if err != nil {
		return err
	}
	s.losses = append(s.losses, loss{what, took, before.State, after, before.generation, record.Generation})
	made, err := s.made(record)
	return errors.Join(
		s.told("restore", made, err),
		s.told("data", fmt.Sprintf("all %s keys have the values that were written", count(after.Keys)), same(before.State, after)),
		s.told("revision", fmt.Sprintf("the revision rose from %s to %s, above any that a client has seen", count(before.Revision), count(after.Revision)),
			wrongIf(after.Revision <= before.Revision, "the revision is %d, want more than %d", after.Revision, before.Revision)),
		s.watchers(ctx, client, before),
		s.leases(ctx, client, before),
		s.told("lineage", fmt.Sprintf("the generation rose from %d to %d, and its state is %s", before.generation, record.Generation, record.State),
			wrongIf(record.Generation != before.generation+1 || record.State != etcd.Running, "%+v", record)),
	)
}

// made describes the restore, as reported by the master that started the generation.
func (s *stage) made(record *etcd.Lineage) (string, error) {
	for _, n := range s.masters() {
		now, err := n.Status()
		if err != nil {
			return "", err
		}
		for _, e := range now.Etcd {
			if e.Cluster != s.etcd.Name || e.Built == nil || e.Built.Generation != record.Generation {
				continue
			}
			return fmt.Sprintf("%s restored backup %s and its deltas in %s", n.ID, e.Built.Backup,
				duration(time.Duration(e.Built.Seconds*float64(time.Second)))), wrongIf(e.Built.Backup == "", "%+v: no backup", *e.Built)
		}
	}
	return "", fmt.Errorf("no master reports that it restored generation %d", record.Generation)
}

// told prints a check's result and returns its error.
func (s *stage) told(name, saw string, err error) error {
	s.check(name, saw, 0, err)
	return err
}

func wrongIf(wrong bool, format string, args ...any) error {
	if wrong {
		return fmt.Errorf(format, args...)
	}
	return nil
}

func same(before, after keyspace.State) error {
	return wrongIf(before.Keys != after.Keys || before.Digest != after.Digest,
		"got %d keys (%d bytes, digest %x), want %d (%d bytes, digest %x)",
		after.Keys, after.Bytes, after.Digest[:4], before.Keys, before.Bytes, before.Digest[:4])
}

// watchers checks that a resumed watch gets a compaction error, so clients know that they missed events.
func (s *stage) watchers(ctx context.Context, client *clientv3.Client, before held) error {
	upTo, err := keyspace.Compacted(ctx, client, before.Revision+1)
	saw := fmt.Sprintf("a watch from revision %s gets `compacted` (up to %s), so its client lists again", count(before.Revision+1), count(upTo))
	return s.told("watch", saw, err)
}

func (s *stage) leases(ctx context.Context, client *clientv3.Client, before held) error {
	left, err := client.TimeToLive(ctx, before.lease, clientv3.WithAttachedKeys())
	if err != nil {
		return s.told("lease", "", err)
	}
	return s.told("lease", fmt.Sprintf("the lease still holds its key, and expires in %s", time.Duration(left.TTL)*time.Second),
		wrongIf(left.TTL <= 0 || len(left.Keys) != 1, "lease %x: %d seconds, %d keys", before.lease, left.TTL, len(left.Keys)))
}

// picture draws a master's boot timeline.
func (s *stage) picture(ctx context.Context, n *node.Node, name string) error {
	path := filepath.Join(s.dir, "timeline-"+name+".svg")
	s.timelines = append(s.timelines, path)
	return drawOne(ctx, s.suite.Binary, n, path)
}

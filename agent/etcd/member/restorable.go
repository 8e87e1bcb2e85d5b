package member

import (
	"context"
	"fmt"
	"time"

	"rekindle/agent/etcd"
	"rekindle/agent/etcd/backup"
	"rekindle/agent/status"
	"rekindle/internal/sleep"
)

const (
	// firstBackupWithin is how long a boot waits for its generation's first backup. More delays a
	// master's entry into its load balancer. With less, large clusters are READY before it.
	firstBackupWithin = time.Minute

	// The backups are listed often while the boot waits, and seldom afterwards.
	firstListPause = 250 * time.Millisecond
	lastListPause  = 10 * time.Second
	listTimeout    = 10 * time.Second
)

// watchRestorable keeps status.Etcd.Restorable of main up to date, until ctx ends.
func (m Local) watchRestorable(ctx context.Context) {
	show := func(text string) {
		m.Recorder.Etcd("main", func(e *status.Etcd) { e.Restorable = text })
	}
	if m.settings.Backup.Disabled {
		show(status.RestorableDisabled)
		return
	}

	w := restorable{
		lineage: func(ctx context.Context) (*etcd.Lineage, error) {
			record, _, err := m.reconciler.RecentLineage(ctx, "main", lastListPause)
			return record, err
		},
		backups: func(ctx context.Context) ([]backup.Entry, error) {
			return backup.Outline(ctx, m.cloud.Records, "main")
		},
	}
	for {
		text := w.look(ctx)
		if ctx.Err() != nil {
			return
		}
		show(text)

		pause := lastListPause
		if text == "" {
			pause = max(firstListPause, time.Since(w.since)/20)
		}
		if sleep.For(ctx, pause) != nil {
			return
		}
	}
}

// restorable finds out whether the store has a complete backup of the lineage's generation.
type restorable struct {
	lineage func(context.Context) (*etcd.Lineage, error)
	backups func(context.Context) ([]backup.Entry, error)

	token string    // of the generation
	since time.Time // when that generation was first seen
	found bool      // it has a backup; the leader watches over the later ones
}

// look returns the value of status.Etcd.Restorable.
func (w *restorable) look(ctx context.Context) string {
	ctx, cancel := context.WithTimeout(ctx, listTimeout)
	defer cancel()

	record, err := w.lineage(ctx)
	if err != nil || record == nil {
		return status.RestorableUnknown // the member's watch warns of both
	}
	if record.Token != w.token {
		w.token, w.since, w.found = record.Token, time.Now(), false
	}

	if !w.found {
		var entries []backup.Entry
		entries, err = w.backups(ctx)
		w.found = err == nil && backup.Latest(entries, record.Generation) != nil
	}
	switch {
	case w.found:
		return status.RestorableYes
	case time.Since(w.since) < firstBackupWithin:
		return ""
	case err != nil:
		return fmt.Sprintf("the backups cannot be listed: %v", err)
	}
	return fmt.Sprintf("the store has no complete backup of generation %d yet", record.Generation)
}

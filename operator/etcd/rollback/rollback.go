// Package rollback returns a running cluster to an earlier state. It reads and checks all that it can, and backs up the present, before it
// writes the request that stops the members.
package rollback

import (
	"context"
	"errors"
	"fmt"
	"time"

	"rekindle/agent/etcd"
	"rekindle/agent/etcd/backup"
	"rekindle/agent/etcd/history"
	"rekindle/agent/store"
	"rekindle/agent/versions"
	"rekindle/operator/etcd/access"
	"rekindle/operator/etcd/admin"
	"rekindle/operator/history/past"
)

// Command is one run of `rekindle etcd rollback`.
type Command struct {
	*access.Etcd
	Force, IgnoreSilent bool
	PeersPath           string // where this node's agent lists the nodes that it knows
	// Confirm fails unless the operator agrees by typing a word.
	Confirm func(word string) error
}

// ToBackup rolls back to a backup, without its deltas.
func (c *Command) ToBackup(ctx context.Context, id string) error {
	return c.rollBack(ctx, id, c.backUpPresent)
}

// ToPoint makes a backup of the state at the point that find returns for a moment, and rolls back to that. So the members'
// agents need not know of the history.
func (c *Command) ToPoint(ctx context.Context, p *past.Past, at past.Moment, find func() (history.Point, error)) error {
	if err := c.checkLocalMember(); err != nil {
		return fmt.Errorf("nothing was done: %w", err)
	}
	if err := c.checkAllAnswer(ctx); err != nil {
		return err
	}

	point, err := find()
	if err != nil {
		return fmt.Errorf("nothing was done: %w", err)
	}
	inexact, err := p.Exactness(ctx, at)
	if err == nil && inexact != nil && inexact.To.Revision > 0 {
		err = errInexact(inexact.From.Revision, inexact.To.Revision)
	}
	if err != nil {
		return fmt.Errorf("nothing was done: %w", err)
	}

	// The present is backed up first. Otherwise the leader could take the earlier state for the latest backup, and add deltas to it.
	var to backup.Entry
	now, err := c.backUpPresent(ctx)
	if err == nil && inexact != nil && now.Revision > point.Revision { // the history ends before the time, and the cluster does not
		err = errInexact(inexact.From.Revision, now.Revision)
	}
	if err == nil {
		to, err = p.SaveBackup(ctx, point.Revision, c.Store)
	}
	// The checks and the restore need the room of the temporary files.
	if err = errors.Join(err, p.Close(), c.Refresh(ctx)); err != nil {
		return fmt.Errorf("nothing was done: %w", err)
	}
	return c.rollBack(ctx, to.ID, func(context.Context) (backup.Entry, error) { return now, nil })
}

func errInexact(from, to int64) error {
	return fmt.Errorf("the rollback could undo writes from before that time: choose a revision from %d to %d with "+
		"`rekindle history --since %[1]d --until %[2]d`, and give it to --at", from, to)
}

// Cancel ends a rollback whose members are still stopping.
func (c *Command) Cancel(ctx context.Context) error {
	return c.updateLineage(ctx, etcd.CancelRollback, "the rollback is cancelled: the members continue with their data")
}

func (c *Command) backUpPresent(ctx context.Context) (backup.Entry, error) {
	local, name, closeClient, err := c.Local(ctx)
	if err != nil {
		return backup.Entry{}, err
	}
	defer closeClient() //nolint:errcheck // the client only reads
	return c.TakeBackup(ctx, local, name, backup.Rollback)
}

// rollBack calls present for a backup of the current state.
func (c *Command) rollBack(ctx context.Context, id string, present func(context.Context) (backup.Entry, error)) error {
	to, err := c.Choose(id)
	if err != nil {
		return err
	}
	if err := c.check(ctx, to); err != nil {
		return err
	}
	now, err := present(ctx)
	if err != nil {
		return fmt.Errorf("nothing was done, because the current state could not be backed up: %w", err)
	}

	c.explain(to, now)
	wayBack := c.explainVersion(ctx, to)
	if err := c.Confirm(c.ConfirmationText()); err != nil {
		return err
	}
	if err := c.checkAllAnswer(ctx); err != nil { // the backup and the question may have taken long
		return err
	}

	if wayBack != "" {
		if err := versions.PrepareWayBack(ctx, c.Store, wayBack, to.ID); err != nil {
			return fmt.Errorf("nothing was done: %w", err)
		}
	}
	request := func(record *etcd.Lineage) (*etcd.Lineage, error) { return etcd.RollBack(record, to) }
	return c.updateLineage(ctx, request, "the members stop now; follow them with `rekindle etcd members` and `rekindle status`")
}

// check fails if the members could not roll back to a backup. It reads the backup last, which can have gigabytes.
func (c *Command) check(ctx context.Context, to backup.Entry) error {
	err := c.checkLocalMember()
	if err == nil {
		_, err = etcd.RollBack(c.Record, to)
	}
	if err != nil {
		return fmt.Errorf("nothing was done: %w", err)
	}
	if err := c.checkAllAnswer(ctx); err != nil {
		return err
	}

	checked, err := c.Operator.Verify(ctx, to, func(int64, int64) {})
	if err == nil && len(checked.Damaged) > 0 {
		err = fmt.Errorf("damaged: %v", checked.Damaged)
	}
	if err == nil && !c.Force {
		err = c.checkKeys(ctx, to)
	}
	if err != nil {
		return fmt.Errorf("nothing was done: backup %s cannot be used: %w", to.ID, err)
	}
	return nil
}

func (c *Command) explain(to, now backup.Entry) {
	origin := "taken " + admin.Age(time.Now(), to.Taken)
	if to.Reason == backup.PointInTime {
		origin = "made from the history"
	}
	c.Printf("\nBackup %s is at revision %d, %s. The cluster is at revision %d now.", to.ID, to.Revision, origin, now.Revision)
	c.Printf("Everything that was written since then is undone, in the whole cluster. The API is unavailable for about half a minute.")
	c.Printf("To undo the rollback: rekindle etcd rollback %d/end", now.Generation)
	c.Printf("That is backup %s with the later writes, apart from the last seconds before the members stop.", now.ID)
}

// updateLineage rereads the lineage and applies the operator's change to it.
func (c *Command) updateLineage(ctx context.Context, change func(*etcd.Lineage) (*etcd.Lineage, error), message string) error {
	if err := c.Refresh(ctx); err != nil {
		return err
	}
	next, err := change(c.Record)
	if err == nil {
		err = c.Operator.Swap(ctx, next, c.Version)
	}
	if errors.Is(err, store.ErrConflict) {
		return c.HandleConflict(ctx, err)
	}
	if err != nil {
		return fmt.Errorf("nothing was done: %w", err)
	}
	c.Printf("\nwritten: %s", message)
	return nil
}

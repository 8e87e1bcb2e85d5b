package main

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"rekindle/agent/etcd/history"
	"rekindle/internal/human"
	"rekindle/operator/etcd/admin"
	"rekindle/operator/history/past"
)

const (
	atUsage      = "the state at a revision, or at a time: '10m ago', 14:03, 2027-01-31T14:03:00Z"
	scratchUsage = "a directory with room for etcd's database (default: the spool directory on a node, or the temporary one)"
)

var errAtAndBackup = exit{exitUsage, errors.New("give either a backup or --at, and quote a time that has spaces: --at '10m ago'")}

// withPast opens the history for use. Afterwards it removes the temporary files, and names the objects that were damaged.
func (d *etcdContext) withPast(ctx context.Context, scratch string, use func(*past.Past) error) error {
	scratch, err := d.Scratch(scratch)
	if err != nil {
		return err
	}
	o := past.Options{
		Store: d.Store, Cluster: d.Operator.Cluster, Backups: d.Backups.Entries, Scratch: scratch, Progress: d.snapshotProgress(),
		Deltas: d.Deltas, Inexact: func(i past.Inexact) { fmt.Fprintln(d.Err, "warning:", i) },
	}
	if d.Member != nil {
		o.Quota = d.Member.Quota()
	}
	p, err := past.Open(ctx, o)
	if err != nil {
		return fmt.Errorf("%s: %w", d.Place, err)
	}

	err = use(p)
	for _, damage := range p.History.Damaged {
		fmt.Fprintln(d.Err, "warning: passed over", damage)
	}
	return errors.Join(err, p.Close())
}

// snapshotProgress prints a line every few seconds. A bar would be in the way of the output that follows each snapshot.
func (d *etcdContext) snapshotProgress() func(done, total int64) {
	var mu sync.Mutex
	last := time.Now()
	return func(done, total int64) {
		mu.Lock()
		defer mu.Unlock()
		if time.Since(last) > 3*time.Second && done < total {
			last = time.Now()
			fmt.Fprintf(d.Err, "reading a snapshot: %s of %s\n", human.Bytes(done), human.Bytes(total))
		}
	}
}

// explainPoint repeats a moment with its zone, and says by type what the state at that moment lacks.
func (d *etcdContext) explainPoint(ctx context.Context, p *past.Past, at past.Moment) (history.Point, error) {
	point, err := p.Point(ctx, at)
	if err != nil {
		return point, err
	}
	undone, gaps, err := p.UndoneAfter(ctx, point.Revision)
	if err != nil {
		return point, err
	}

	if at.Time.IsZero() {
		d.Printf("The state is that of %s.", point)
	} else {
		d.Printf("%s was %s. The last write that was stored until then is %s.", at, admin.Age(time.Now(), at.Time), point)
	}
	rows := [][]string{{"  TYPE", "CREATED", "CHANGED", "DELETED"}}
	for _, u := range undone {
		rows = append(rows, []string{"  " + u.Type, fmt.Sprint(u.Created), fmt.Sprint(u.Changed), fmt.Sprint(u.Deleted)})
	}
	switch {
	case point.Revision == p.History.End():
		d.Printf("warning: the store ends there, %s. If the cluster has written since, that is lost too.", admin.Age(time.Now(), point.Stored))
	case len(undone) == 0:
		d.Printf("The history has no later change to an object, apart from Leases and Events.")
	default:
		d.Printf("That state lacks what has happened to these objects since:")
		printTable(d.Out, rows)
	}
	for _, gap := range gaps {
		d.Printf("The counts may be wrong: %s.", gap)
	}
	return point, nil
}

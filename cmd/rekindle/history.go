package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"rekindle/agent/etcd/history"
	"rekindle/internal/human"
	"rekindle/operator/history/audit"
	"rekindle/operator/history/objects"
	"rekindle/operator/history/past"
)

// historyList is one run of `rekindle history`.
type historyList struct {
	since, until momentFlag
	deleted, all bool
	format       output

	deleters *audit.Deleters // nil without an audit log that can be read
}

func historyCommand(shared *globalFlags) *cobra.Command {
	var l historyList
	command := withHistory(shared, &cobra.Command{
		Use:   "history [TYPE[/NAME]]",
		Short: "list what was created, changed and deleted, from the store alone",
		Long: `Lists the writes to Kubernetes' objects, the oldest first. It only reads the store, so it also works while the cluster
is down. With a name or --deleted it searches the whole history, and otherwise the last hour. See docs/guides/undelete.md.

The JSON has one object a line. Its field "by" says who deleted an object.`,
		Example: `  rekindle history --deleted --store s3://my-bucket/prod
  rekindle history -n shop --since '20m ago'
  rekindle history deploy/web -n shop`,
		Args: selectorArgs,
	}, l.run)

	set := command.Flags()
	set.Var(&l.since, "since", "only writes after this")
	set.Var(&l.until, "until", "only writes up to this")
	set.BoolVar(&l.deleted, "deleted", false, "only deletions")
	set.BoolVar(&l.all, "all", false, "also Leases, Events and the API server's bookkeeping")
	l.format.add(command)
	command.AddCommand(historyShowCommand(shared), historyDiffCommand(shared))
	return command
}

func (l *historyList) run(ctx context.Context, h *historyContext) error {
	q, err := l.query(ctx, h)
	if err != nil {
		return err
	}
	wanted := past.Quiet(h.selector)
	if l.all {
		wanted = h.selector.Selects
	}

	if exists, _ := audit.Exists(ctx, h.store); exists {
		l.deleters = &audit.Deleters{Store: h.store, LookBack: 5 * time.Minute}
		if h.selector.Name != "" {
			l.deleters.LookBack = time.Hour
		}
	}

	count := 0
	err = h.Changes(ctx, q, wanted, func(r objects.Ref, c history.Change) bool {
		if l.deleted && c.Kind != history.Deleted {
			return true
		}
		count++
		return l.print(ctx, h, count == 1, r, c) == nil // main reports that error
	})
	if err != nil {
		return err
	}

	gaps, err := h.History.Gaps(ctx, q.After, q.Until)
	for _, gap := range gaps {
		fmt.Fprintln(h.err, "gap:", gap)
	}
	from, errFrom := h.History.Point(ctx, q.After)
	to, errTo := h.History.Point(ctx, q.Until)
	fmt.Fprintf(h.err, "%s between %s and %s\n", human.Count(count, "write", "writes"), from, to)
	if count == 0 && h.selector.Name+h.selector.Namespace != "" {
		fmt.Fprintln(h.err, "a misspelt name or namespace has none either: leave it out to see the others")
	}
	return errors.Join(err, errFrom, errTo)
}

// query returns the revisions to search.
func (l *historyList) query(ctx context.Context, h *historyContext) (q history.Query, err error) {
	if q.Until, err = h.Revision(ctx, l.until.Moment); err != nil {
		return q, err
	}
	q.Until = min(q.Until, h.History.End())
	end, err := h.History.Point(ctx, q.Until)
	switch {
	case err != nil:
	case l.since.given():
		q.After, err = h.Revision(ctx, l.since.Moment)
	case h.selector.Name == "" && !l.deleted:
		q.After, err = h.History.Before(ctx, end.Stored.Add(-time.Hour))
	}
	if err != nil {
		return q, err
	}

	if q.After > q.Until {
		return q, exit{exitUsage, fmt.Errorf("--since is after %s, where the list ends", end)}
	}
	q.After = max(q.After, h.History.Begin())
	if q.After > q.Until {
		begin, err := h.History.Point(ctx, q.After)
		return q, cmp.Or(err, fmt.Errorf("--until %s: no writes are kept before %s", l.until.Moment, begin))
	}
	return q, nil
}

// deleter returns who has deleted an object, or "". The list goes on if the audit log cannot be read.
func (l *historyList) deleter(ctx context.Context, h *historyContext, r objects.Ref, c history.Change) string {
	if l.deleters == nil || c.Kind != history.Deleted {
		return ""
	}
	who, err := l.deleters.Who(ctx, r, c.Stored)
	if err != nil {
		l.deleters = nil
		fmt.Fprintf(h.err, "from here on the list does not say who has deleted an object: %v\n", err)
	}
	return who
}

// print writes one line. The columns have fixed widths, because a list can be too long for memory.
func (l *historyList) print(ctx context.Context, h *historyContext, first bool, r objects.Ref, c history.Change) error {
	who := l.deleter(ctx, h, r, c)
	if l.format.forPrograms() {
		return l.format.writeItem(h.out, struct {
			history.Point
			Change string `json:"change"`
			objects.Ref
			By string `json:"by,omitempty"`
		}{c.Point, c.Kind.String(), r, who})
	}

	const row = "%-19s  %11v  %-7s  %s\n"
	if first {
		fmt.Fprintf(h.out, row, c.Second().Format("TIME (MST)"), "REVISION", "CHANGE", "OBJECT")
	}
	_, err := fmt.Fprintf(h.out, row, c.Second().Format(time.DateTime), c.Revision, c.Kind, human.OneLine(human.Join(", by ", r.String(), who)))
	return err
}

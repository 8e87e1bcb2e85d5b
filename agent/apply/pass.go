package apply

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"rekindle/agent/config"
	"rekindle/agent/plan"
	"rekindle/agent/status/progress"
	"rekindle/agent/status/reasons"
)

// pass holds the state of one apply or preview.
type pass struct {
	*Engine
	plan  *plan.Plan
	dry   bool
	log   *slog.Logger
	limit config.Timeouts

	report Report
	old    *record // as the last apply left it
	rec    *record // as this one will leave it
	saved  []byte  // the record on disk

	owned     map[string]bool // the paths that the last apply has left as the agent's
	originals *shelf
	givenBack []string // the paths whose originals finish forgets, once the record no longer owns them

	want    map[string]File       // the desired files with their content, by path
	hosts   []byte                // the lines that the plan has for the hosts file
	sums    map[string]string     // digests of the desired content and mode, by path
	sources map[string]string     // see sourceOf, by path
	needed  map[string]bool       // directories that have to stay
	changed map[string]bool       // paths whose content this pass replaces
	issued  map[string]IssuedFile // CA and certificate files, by path

	makeDirs []dirChange
	fetching []*placement
	placing  []*placement

	touched   bool                               // the pass has gone beyond staging
	unlock    func(context.Context, error) error // releases the restart lock
	lockErr   error                              // why the lock was not acquired
	postponed map[string]bool                    // units not restarted because the lock was not acquired
	retained  map[string]bool                    // paths dropped from the plan that only postponed units read

	unpacking map[string]ownedAsset // recorded by finish, once the archives' old entries are removed
	orphans   map[string]ownedEntry // entries that the archives no longer contain, by path
}

func newPass(e *Engine, p *plan.Plan, dry bool) *pass {
	log := cmp.Or(e.Logger, slog.New(slog.DiscardHandler))
	return &pass{
		Engine: e, plan: p, dry: dry, log: log, limit: limits(e.Timeouts),
		want: map[string]File{}, sums: map[string]string{}, needed: map[string]bool{}, changed: map[string]bool{},
		issued: map[string]IssuedFile{}, postponed: map[string]bool{}, retained: map[string]bool{},
		unpacking: map[string]ownedAsset{}, orphans: map[string]ownedEntry{}, sources: map[string]string{},
	}
}

// step runs one step and, except in a preview, adds a span to the timeline.
func (a *pass) step(ctx context.Context, name string, do func(context.Context) error) (err error) {
	if a.dry {
		return do(ctx)
	}
	ctx, span := progress.Step(ctx, name)
	defer func() { span.Done(err) }()
	if err := ctx.Err(); err != nil {
		return err
	}
	return withReason(reasons.ApplyFailed, do(ctx))
}

func (a *pass) addChange(c Change) {
	a.report.Changes = append(a.report.Changes, c)
	if !a.dry {
		a.log.Info("changed", c.Kind, c.Name, "action", c.Action, "detail", c.Detail, "drift", c.Drift)
	}
}

func (a *pass) warn(text string) {
	a.report.Warnings = append(a.report.Warnings, text)
	a.log.Warn(text)
}

// leave notes that something of an earlier plan cannot be removed. That never fails an apply, or one failure would stop all later ones.
func (a *pass) leave(err error) {
	if text := reasons.Message(err); !slices.Contains(a.report.Leftovers, text) {
		a.report.Leftovers = append(a.report.Leftovers, text)
		a.log.Warn("cannot remove what an earlier plan has left", "error", text)
	}
}

// Limits for a configuration that sets none. Every wait has a deadline.
const (
	assetsLimit = 30 * time.Minute
	etcdLimit   = 30 * time.Minute
	joinLimit   = 15 * time.Minute
	turnLimit   = 30 * time.Minute
	unitLimit   = 5 * time.Minute
)

func limits(t config.Timeouts) config.Timeouts {
	t.Assets, t.Etcd, t.Join = cmp.Or(t.Assets, assetsLimit), cmp.Or(t.Etcd, etcdLimit), cmp.Or(t.Join, joinLimit)
	t.Turn, t.Unit = cmp.Or(t.Turn, turnLimit), cmp.Or(t.Unit, unitLimit)
	return t
}

// withWait bounds a wait and gives it its name.
func withWait(ctx context.Context, limit time.Duration, name, forWhat string) (context.Context, func()) {
	ctx, cancel := context.WithTimeoutCause(ctx, limit, fmt.Errorf("%s: timed out after %s: %w", name, limit, context.DeadlineExceeded))
	done := progress.Waiting(ctx, name, forWhat)
	return ctx, func() {
		done()
		cancel()
	}
}

package apply

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"slices"
	"strings"
	"syscall"
)

// ErrUnwritable is part of an apply's error if the plan has a path that no node's agent may write. Waiting does not end that.
var ErrUnwritable = errors.New("the agent may write only below " + strings.Join(writable, ", "))

// writable are the directories that systemd/rekindle.service opens to the agent.
var writable = []string{"/etc", "/opt", "/usr/local", "/var", "/srv", "/run/rekindle"}

// MayWrite reports whether the agent's unit lets it write to a path.
func MayWrite(path string) bool { return within(path, writable) }

// withDenial adds ErrUnwritable to the error of a refused write, if the agent's unit is the cause. Elsewhere it is this machine.
func withDenial(err error, paths ...string) error {
	if isDenial(err) && slices.ContainsFunc(paths, func(p string) bool { return !MayWrite(p) }) {
		return fmt.Errorf("%w: %w", err, ErrUnwritable)
	}
	return err
}

func isDenial(err error) bool {
	return errors.Is(err, syscall.EROFS) || errors.Is(err, fs.ErrPermission) || errors.Is(err, syscall.EBUSY)
}

// stageAll writes the temporary files and unpacks the archives. It changes nothing that runs. The record on the disk is before, with
// the staged paths: it must not own what a crash or a postponed restart may keep from its place.
func (a *pass) stageAll(ctx context.Context, w *changeSet, before *record) (err error) {
	if a.dry || len(w.files)+len(w.archives) == 0 {
		return nil
	}

	for _, f := range w.files {
		a.rec.Staged[f.Path] = KindFile
	}
	for _, p := range w.archives {
		a.rec.Staged[p.Path] = KindDir
	}
	before.Staged = a.rec.Staged
	if err := a.writeRecord(ctx, before); err != nil {
		return err
	}

	if err = a.unpackAll(ctx, w.archives); err == nil {
		w.files, err = a.Host.Stage(ctx, w.files...)
	}
	return withDenial(err, slices.Collect(maps.Keys(a.rec.Staged))...)
}

// discardInterrupted removes what an earlier apply has staged.
func (a *pass) discardInterrupted() {
	if a.old.InProgress && !a.dry { // a record on disk may be from before Staged existed
		if err := a.Host.Sweep(slices.Sorted(maps.Keys(a.old.paths()))...); err != nil {
			a.leave(err)
		}
	}
	a.discardStaged()
}

// discardStaged removes the temporary files and directories. The record lists them until that has succeeded.
func (a *pass) discardStaged() {
	if a.dry || len(a.rec.Staged) == 0 {
		return
	}

	paths := slices.Sorted(maps.Keys(a.rec.Staged))
	swept := a.Host.Sweep(paths...)
	for _, p := range paths {
		err := swept
		if a.rec.Staged[p] == KindDir {
			err = a.unstage(p)
		}
		if err != nil {
			a.leave(err)
			continue
		}
		delete(a.rec.Staged, p)
	}
}

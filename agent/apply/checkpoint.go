package apply

import (
	"context"
	"errors"
	"maps"
	"path"
	"slices"

	"rekindle/agent/plan"
)

// Checkpoint is a moment at which the machine's files were known to work. For each added path that an apply has changed since, it holds
// what was there then. Before the first Advance, that moment is the image.
type Checkpoint string

// The checkpoints. rekindle-revert.service has their files as its condition.
const (
	LastLoad Checkpoint = "last-load" // a new process has read the store
	LastBoot Checkpoint = "last-boot" // the agent has read the store after a boot of the machine
)

// Changed returns the sorted paths that applies have changed since the checkpoint.
func (c Checkpoint) Changed(h Host) ([]string, error) {
	s, err := readShelf(h, string(c))
	if err != nil {
		return nil, err
	}
	return slices.Sorted(maps.Keys(s.entries)), nil
}

// Advance moves the checkpoint to the present. No apply may run meanwhile.
func (c Checkpoint) Advance(ctx context.Context, h Host) error {
	s, err := readShelf(h, string(c))
	if err != nil {
		return err
	}
	return s.drop(ctx, s.paths()...)
}

// extendCheckpoints keeps what some paths have, for each checkpoint since which they have not changed.
func (a *pass) extendCheckpoints(ctx context.Context, paths []string) error {
	if a.dry || !a.Checkpoints || len(paths) == 0 {
		return nil
	}

	for _, c := range []Checkpoint{LastBoot, LastLoad} {
		s, err := readShelf(a.Host, string(c))
		if err != nil {
			return err
		}

		for _, p := range paths {
			if _, has := s.entries[p]; has {
				continue
			}
			if s.entries[p], err = s.keep(ctx, p); err != nil {
				return err
			}
		}
		if err := s.save(ctx); err != nil {
			return err
		}
	}
	return nil
}

// GoBack returns the added paths to a checkpoint, and returns those that it has changed. It needs only Host and Units, and goes on after
// an error. The next apply takes the machine from there to its plan.
func (e *Engine) GoBack(ctx context.Context, to Checkpoint) (changed []string, err error) {
	e.mu.Lock()
	defer e.mu.Unlock()

	a := newPass(e, new(plan.Plan), false)
	s, err := readShelf(e.Host, string(to))
	if err != nil || len(s.entries) == 0 {
		return nil, err
	}
	if err := a.loadRecord(ctx); err != nil {
		return nil, err
	}

	errs := []error{a.markInProgress(ctx)} // so the next apply takes nothing for drift; a full disk must not keep the files in place
	a.withdrawUnits(ctx, s)
	for _, p := range s.paths() {
		errs = append(errs, a.keepOriginal(ctx, p, true)) // a prune may have put it back
	}
	errs = append(errs, a.originals.save(ctx))

	for _, p := range s.paths() {
		differed, err := s.putBack(ctx, p)
		errs = append(errs, err)
		if differed {
			changed = append(changed, p)
		}
	}
	slices.Reverse(changed)
	if to == LastLoad { // the other checkpoint is followed by a reboot
		a.restartReaders(ctx, changed)
	}

	if err := errors.Join(errs...); err != nil {
		return changed, err
	}
	return changed, errors.Join(to.Advance(ctx, e.Host), LastLoad.Advance(ctx, e.Host))
}

// withdrawUnits disables the units whose files a checkpoint lacks, while systemd still knows them. It stops only services, because a
// mount may hold data.
func (a *pass) withdrawUnits(ctx context.Context, s *shelf) {
	for name, unit := range a.rec.Units {
		was, has := s.entries[unit.Path]
		if !has || was.Kind != KindNone || a.rec.ImageUnits[name] == unitOn {
			continue
		}

		err := a.enable(ctx, name, false)
		if err == nil && path.Ext(name) == ".service" {
			err = a.ensureStopped(ctx, name, "its file goes back")
		}
		if err != nil {
			a.leave(err)
		}
	}
}

// noteReads records which added paths the plan's units are about to start with, beside those that they have had before.
func (a *pass) noteReads() {
	reads := map[string][]string{}
	for _, u := range a.plan.Units {
		if u.State != plan.Started || u.Exclusive {
			continue
		}

		definition, inputs := a.inputs(u)
		paths := slices.DeleteFunc(slices.Concat(definition, inputs), func(p string) bool { return !a.isAdded(p) })
		if paths = append(paths, a.rec.Reads[u.Name]...); len(paths) > 0 {
			reads[u.Name] = slices.Compact(slices.Sorted(slices.Values(paths)))
		}
	}
	a.rec.Reads = reads
}

// restartReaders restarts the units that run with files which have gone back, such as a resolver or a firewall.
func (a *pass) restartReaders(ctx context.Context, changed []string) {
	readers := slices.DeleteFunc(slices.Sorted(maps.Keys(a.rec.Reads)), func(name string) bool {
		return !slices.ContainsFunc(changed, func(p string) bool { return within(p, a.rec.Reads[name]) })
	})
	if len(readers) == 0 {
		return
	}

	reloading, done := withWait(ctx, a.limit.Unit, "systemd: daemon-reload", "systemd to read the unit files")
	defer done()
	if err := a.Units.Reload(reloading); err != nil {
		a.leave(err)
	}

	for _, name := range readers {
		st, err := a.state(ctx, name)
		if err == nil && st.Load == "loaded" {
			err = a.runAndReport(ctx, "restart", name, "its files have gone back", false)
		}
		if err != nil {
			a.leave(err)
		}
	}
}

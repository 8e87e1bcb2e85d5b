package apply_test

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"

	"rekindle/agent/apply"
	"rekindle/agent/plan"
)

// refusing is a machine on which operations fail for one unit, or for one path and all below it.
type refusing struct {
	apply.Host
	apply.Units
	subject string
	op      string // "" for all
	spared  int    // how many of them succeed first
	once    bool

	mu     sync.Mutex
	failed int
}

func (r *refusing) fails(op string, names ...string) error {
	r.mu.Lock()
	defer r.mu.Unlock()

	for _, name := range names {
		hit := (name == r.subject || strings.HasPrefix(name, r.subject+"/")) && (r.op == "" || r.op == op)
		if !hit || r.once && r.failed > 0 {
			continue
		}
		if r.spared--; r.spared < 0 {
			r.failed++
			return &fs.PathError{Op: op, Path: name, Err: syscall.EROFS}
		}
	}
	return nil
}

// do runs an operation unless it is to fail.
func do[T any](fault error, op func() (T, error)) (result T, err error) {
	if fault != nil {
		return result, fault
	}
	return op()
}

func run(fault error, op func() error) error {
	if fault != nil {
		return fault
	}
	return op()
}

func pathsOf(files []apply.File) (paths []string) {
	for _, f := range files {
		paths = append(paths, f.Path)
	}
	return paths
}

func (r *refusing) Stat(p string) (apply.Entry, error) {
	return do(r.fails("Stat", p), func() (apply.Entry, error) { return r.Host.Stat(p) })
}

func (r *refusing) Read(p string) ([]byte, error) {
	return do(r.fails("Read", p), func() ([]byte, error) { return r.Host.Read(p) })
}

func (r *refusing) Sum(ctx context.Context, p string) (string, error) {
	return do(r.fails("Sum", p), func() (string, error) { return r.Host.Sum(ctx, p) })
}

func (r *refusing) List(p string) ([]string, error) {
	return do(r.fails("List", p), func() ([]string, error) { return r.Host.List(p) })
}

func (r *refusing) Mkdir(p string, m plan.Mode) error {
	return run(r.fails("Mkdir", p), func() error { return r.Host.Mkdir(p, m) })
}

func (r *refusing) Stage(ctx context.Context, files ...apply.File) ([]apply.File, error) {
	return do(r.fails("Stage", pathsOf(files)...), func() ([]apply.File, error) { return r.Host.Stage(ctx, files...) })
}

func (r *refusing) Write(ctx context.Context, files ...apply.File) (written []string, err error) {
	for _, f := range files { // one at a time, so the earlier ones are in place when one fails
		if _, err := do(r.fails("Write", f.Path), func() ([]string, error) { return r.Host.Write(ctx, f) }); err != nil {
			return written, err
		}
		written = append(written, f.Path)
	}
	return written, nil
}

func (r *refusing) Block(ctx context.Context, p, marker string, content []byte) (bool, error) {
	return do(r.fails("Block", p), func() (bool, error) { return r.Host.Block(ctx, p, marker, content) })
}

func (r *refusing) HasBlock(p, marker string, content []byte) (bool, error) {
	return do(r.fails("HasBlock", p), func() (bool, error) { return r.Host.HasBlock(p, marker, content) })
}

func (r *refusing) Sync(ctx context.Context, p ...string) error {
	return run(r.fails("Sync", p...), func() error { return r.Host.Sync(ctx, p...) })
}

func (r *refusing) Remove(p string) error {
	return run(r.fails("Remove", p), func() error { return r.Host.Remove(p) })
}

func (r *refusing) RemoveAll(p string) error {
	return run(r.fails("RemoveAll", p), func() error { return r.Host.RemoveAll(p) })
}

func (r *refusing) Sweep(p ...string) error {
	return run(r.fails("Sweep", p...), func() error { return r.Host.Sweep(p...) })
}

func (r *refusing) State(ctx context.Context, name string) (apply.UnitState, error) {
	return do(r.fails("State", name), func() (apply.UnitState, error) { return r.Units.State(ctx, name) })
}

func (r *refusing) Do(ctx context.Context, verb, name string) error {
	return run(r.fails("Do", name), func() error { return r.Units.Do(ctx, verb, name) })
}

func (r *refusing) Enable(ctx context.Context, name string, on bool) (bool, error) {
	return do(r.fails("Enable", name), func() (bool, error) { return r.Units.Enable(ctx, name, on) })
}

// extended returns a plan with one more thing of each kind, which also changes the kubelet's configuration.
func extended(t *testing.T, n *node) *plan.Plan {
	p := master(t, n)
	p.Dirs = append(p.Dirs, plan.Dir{Path: "/mnt/dir", Mode: 0o711})
	p.Assets = append(p.Assets,
		plan.Asset{Object: "tool", Path: "/mnt/bin/tool", SHA256: n.store.put(t, "tool", "#!tool")},
		plan.Asset{Object: "more.tar", Path: "/mnt/more", Unpack: true, SHA256: n.store.put(t, "more.tar", tarball(t, "a", "dir/", "dir/b"))})
	p.Files[3].Content += "maxPods: 3\n"
	p.Files = append(p.Files, plan.File{Path: "/mnt/shop/notice", Content: "hello"}, plan.File{Path: "/etc/hosts", Content: "10.0.0.9 shop\n"},
		plan.File{Path: "/etc/systemd/system/new.service", Content: "[Service]\n"})
	p.Units = append(p.Units, plan.Unit{Name: "new.service", State: plan.Started, Enable: true})
	return p
}

// withoutHosts leaves out the hosts file, which stays when its block goes.
func withoutHosts(tree string) []string {
	return slices.DeleteFunc(strings.Split(tree, "\n"), func(line string) bool { return strings.Contains(line, " /etc/hosts") })
}

// Whichever operation fails, once or for ever, for a path or unit that only the new plan has, the old plan applies afterwards.
// Once the fault is gone, nothing of the new plan is left.
func TestFailedApplyNeverStopsTheNext(t *testing.T) {
	files := []string{"", "Stat", "Read", "Sum", "List", "Mkdir", "Stage", "Write", "Sync", "Remove", "RemoveAll", "Sweep"}
	for subject, ops := range map[string][]string{
		"/mnt/dir": files, "/mnt/bin/tool": files, "/mnt/more": files, "/mnt/shop": files, "/etc/systemd/system/new.service": files,
		"/etc/hosts": {"", "Block", "HasBlock"}, "new.service": {"", "State", "Do", "Enable"},
	} {
		t.Run(path.Base(subject), func(t *testing.T) {
			t.Parallel()
			faults := 0
			for _, op := range ops {
				for _, once := range []bool{true, false} {
					for spared := 0; survives(t, &refusing{subject: subject, op: op, spared: spared, once: once}); spared++ {
						faults++
					}
				}
			}
			if faults < 10 {
				t.Errorf("only %d faults were provoked", faults)
			}
		})
	}
}

// survives goes to the new plan and back on a refusing machine. It reports whether the fault was reached.
func survives(t *testing.T, r *refusing) bool {
	n, old := first(t)
	clean := withoutHosts(tree(t, n.host.Root()))
	r.Host, r.Units = n.host, n.units
	when := fmt.Sprintf("%q fails for %s after %d calls, once: %t", r.op, r.subject, r.spared, r.once)

	_, _ = n.engine(r, r).Apply(t.Context(), extended(t, n))
	if _, err := n.engine(r, r).Apply(t.Context(), old); err != nil {
		t.Fatalf("%s: the old plan: %v", when, err)
	}
	have := withoutHosts(tree(t, n.host.Root()))
	for _, line := range clean {
		if !slices.Contains(have, line) {
			t.Fatalf("%s: the machine lacks %s", when, line)
		}
	}

	n.units.did()
	n.apply(old)
	if jobs := n.units.did(); slices.ContainsFunc(jobs, func(job string) bool { return !strings.HasSuffix(job, " new.service") }) {
		t.Fatalf("%s: removing the leftovers ran %q", when, jobs)
	}
	if now := withoutHosts(tree(t, n.host.Root())); !slices.Equal(now, clean) {
		t.Fatalf("%s: without the fault the tree is\n%s\nwant\n%s", when, strings.Join(now, "\n"), strings.Join(clean, "\n"))
	}
	must(t, os.RemoveAll(n.host.Root()))
	return r.failed > 0
}

// countingLock grants every restart.
type countingLock struct{ taken int }

func (l *countingLock) Take(context.Context, []string) (func(context.Context, error) error, error) {
	l.taken++
	return func(context.Context, error) error { return nil }, nil
}

// A master steps aside when it takes the lock. Work that cannot be done must fail before that, and must not cause a restart later.
func TestLockIsTakenOnlyForWorkThatIsReady(t *testing.T) {
	for _, subject := range []string{"", "/mnt/shop/notice", "/mnt/more/.rekindle-unpack", "/mnt/dir"} {
		n, old := first(t)
		next, lock := extended(t, n), &countingLock{}
		for i := range next.Units {
			next.Units[i].Exclusive = true
		}
		r := &refusing{Host: n.host, Units: n.units, subject: subject, op: map[bool]string{true: "Stage", false: "Mkdir"}[path.Base(subject) == "notice"]}
		if subject == "" {
			r.op = "none"
		}
		engine := n.engine(r, r)
		engine.RestartLock = lock

		_, err := engine.Apply(t.Context(), next)
		if subject == "" {
			if err != nil || lock.taken != 1 {
				t.Fatalf("without a fault: got %v and %d locks, want one lock", err, lock.taken)
			}
			continue
		}

		failed, _ := errors.AsType[*apply.Error](err)
		if !errors.Is(err, apply.ErrUnwritable) || !failed.Harmless || lock.taken > 0 {
			t.Errorf("%s: got %v and %d locks, want a harmless ErrUnwritable and no lock", subject, err, lock.taken)
		}
		n.units.did()
		n.apply(old)
		if jobs := n.units.did(); len(jobs) > 0 {
			t.Errorf("%s: the old plan ran %q, want nothing", subject, jobs)
		}
	}
}

// Release 0.1.0 left such a record after it could not write below /mnt, and then failed every apply.
func TestRecordOfAWedgedNode(t *testing.T) {
	n, old := first(t)
	must(t, os.MkdirAll(n.path("/mnt"), 0o755))
	must(t, os.WriteFile(n.path("/mnt/own"), []byte("the image's"), 0o644))
	record, err := n.host.Read(apply.RecordPath)
	must(t, err)
	wedged := strings.NewReplacer(`"dirs": {`, `"cut": true, "dirs": {"/mnt/kubernetes": {"mode": 0, "made": true},`,
		`"files": {`, `"files": {"/mnt/own": {"sha256": "00", "mode": 420},`).Replace(string(record))
	must(t, os.WriteFile(n.path(apply.RecordPath), []byte(wedged), 0o600))

	r := &refusing{Host: n.host, Units: n.units, subject: "/mnt", op: "Remove"}
	report, err := n.engine(r, r).Apply(t.Context(), old)
	if err != nil || len(report.Leftovers)+len(report.Warnings) > 0 || r.failed != 1 {
		t.Errorf("got %+v and %v after %d refusals, want a clean apply after one", report, err, r.failed)
	}
	n.settled(old)
}

// An immutable file or a read-only disk is a fault of this machine, and must not refuse the publication for the others.
func TestDenialInAWritableDirectoryIsNotCertain(t *testing.T) {
	n, p := first(t)
	p.Files[3].Content += "maxPods: 3\n"
	r := &refusing{Host: n.host, Units: n.units, subject: p.Files[3].Path, op: "Stage"}
	if _, err := n.engine(r, r).Apply(t.Context(), p); err == nil || errors.Is(err, apply.ErrUnwritable) {
		t.Errorf("got %v, want an error without ErrUnwritable", err)
	}
}

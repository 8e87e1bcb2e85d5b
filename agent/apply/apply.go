package apply

import (
	"context"
	"errors"
	"log/slog"
	"sync"

	"rekindle/agent/config"
	"rekindle/agent/plan"
)

// Units starts and stops units: systemd over D-Bus, or processes in the lab. Both pass one suite.
type Units interface {
	// Reload reads the unit files again.
	Reload(ctx context.Context) error
	// State returns the unit's current state. An unknown unit has Load "not-found" and no error.
	State(ctx context.Context, name string) (UnitState, error)
	// Do runs a job and waits until it finishes or ctx ends. verb is start, restart, reload or stop. The error includes the unit's last
	// log lines. A failed unit is tried again regardless of its start limit.
	Do(ctx context.Context, verb, name string) error
	// Enable sets whether systemd starts the unit at boot, and reports whether that changed anything. For a unit without an
	// [Install] section it does nothing and returns no error.
	Enable(ctx context.Context, name string, on bool) (changed bool, err error)
}

// UnitState is systemd's view of a unit.
type UnitState struct {
	Load    string // loaded, not-found, masked, error
	Active  string // active, inactive, failed, activating, ...
	Sub     string // running, exited, dead, ...
	Type    string // simple, notify, oneshot, ...; empty unless it is a service
	Remain  bool   // RemainAfterExit: active after its process ended
	Skipped bool   // its last start was skipped, since a Condition did not hold
	File    string // enabled, disabled, static, ...: whether it is started at boot
	PID     uint32 // of a service's main process; 0 if it has none
}

// Assets fetches the plan's objects from the store into the node's cache.
type Assets interface {
	// Fetch returns when every object is verified in the cache.
	Fetch(ctx context.Context, assets []plan.Asset) error
	// File returns the real path of a fetched object in the cache, and its sha256.
	File(asset plan.Asset) (path, sha256 string, err error)
}

// Etcd decides how a member starts and returns its complete configuration file.
type Etcd interface {
	// Prepare may block until ctx ends. It never touches a data directory with intact data unless the lineage requires it.
	// read returns the certificates that the node will have, because new ones are written only after Prepare returns.
	// first reports whether the member of the cluster main is prepared, and is always true for that member.
	Prepare(ctx context.Context, member plan.Etcd, read func(path string) ([]byte, error), first func() bool) (config []byte, err error)
}

// Secrets reads what a Ref points to.
type Secrets interface {
	Read(ctx context.Context, ref string) ([]byte, error)
}

// Certs provides the node's CAs and certificates.
type Certs interface {
	// Ensure returns every file of the plan's CAs and certificates: the one on disk if it is still good, otherwise a new one. It may wait
	// for the store or a master until ctx ends. With dry it neither waits nor issues, and files that it would issue have no Content.
	// A failed renewal is only a warning while the old certificate is still good.
	Ensure(ctx context.Context, p *plan.Plan, dry bool) (held []IssuedFile, warnings []string, err error)
}

// IssuedFile is one file of a CA or a certificate.
type IssuedFile struct {
	File
	// Why is the reason for a new file: "none yet", "10 of 30 days left", "its names changed". It is empty if the file is unchanged.
	Why string
}

// RestartLock keeps the nodes of a cluster from disrupting it at the same time.
type RestartLock interface {
	// Take blocks until this node may restart the listed units and files, or ctx ends. The engine calls done once with the restart's
	// outcome. done releases the lock once the node is healthy again, or on an error. It does so even if its context is cancelled, as
	// happens when the agent stops.
	Take(ctx context.Context, what []string) (done func(ctx context.Context, err error) error, err error)
}

// Engine applies plans to one machine, one at a time.
type Engine struct {
	Host        Host
	Units       Units
	Assets      Assets      // may be nil for plans without assets
	Etcd        Etcd        // may be nil for plans without etcd
	Certs       Certs       // may be nil for plans without authorities and certificates
	Secrets     Secrets     // may be nil for plans without references
	RestartLock RestartLock // may be nil if there are no other nodes
	// Placed, unless nil, is called when all files are in place and before units are touched.
	Placed func()
	// Ended, unless nil, gets the outcome of an apply before the restart lock does. The lock waits for health, which may depend on it.
	Ended func(Report, error)
	// Unpack extracts a cached archive into an empty directory. Both are real paths. It rejects entries that would escape the directory.
	Unpack   func(ctx context.Context, archive, dir string) error
	Timeouts config.Timeouts
	Logger   *slog.Logger
	// Checkpoints makes an apply keep what GoBack needs. The caller advances them.
	Checkpoints bool
	// Returning is set on the way back from a publication, which may have cut the node off. A file then stays as it is if its
	// reference does not answer.
	Returning bool

	mu sync.Mutex
}

// Apply makes the machine match p. The report lists the changes made, even on failure. Any error is an *Error.
func (e *Engine) Apply(ctx context.Context, p *plan.Plan) (Report, error) {
	return e.run(ctx, p, false)
}

// Preview returns what Apply would change. It does not write, fetch, issue or wait, so it cannot predict etcd's configuration or an
// asset that has no digest in the plan.
func (e *Engine) Preview(ctx context.Context, p *plan.Plan) (Report, error) {
	return e.run(ctx, p, true)
}

func (e *Engine) run(ctx context.Context, p *plan.Plan, dry bool) (Report, error) {
	e.mu.Lock()
	defer e.mu.Unlock()
	a := newPass(e, p, dry)
	if err := a.run(ctx); err != nil {
		return a.report, err
	}
	return a.report, nil
}

func (a *pass) run(ctx context.Context) (failed *Error) {
	failed = &Error{Step: "apply", Err: errors.New("aborted unexpectedly")} // the outcome passed to the restart lock after a panic
	defer func() { failed = a.releaseRestartLock(ctx, failed) }()
	for _, step := range []struct {
		name string
		do   func(context.Context) error
	}{
		{"check", a.check}, // changes nothing
		{"dirs", a.dirs},
		{"fetch", a.fetch}, // assets in parallel with certificates and etcd; affects nothing that runs
		{"files", a.place}, // assets, certificates and files together
		{"units", a.units}, // also removes leftovers of earlier plans
	} {
		if err := a.step(ctx, step.name, step.do); err != nil {
			a.end(err)
			placed := step.name == "units"
			return &Error{Step: step.name, Report: a.report, Err: err, Harmless: !a.touched && !placed, Locked: a.unlock != nil && !placed}
		}
	}
	a.end(nil)
	return nil
}

func (a *pass) end(err error) {
	if !a.dry && a.Ended != nil {
		a.Ended(a.report, err)
	}
}

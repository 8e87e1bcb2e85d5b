package repair

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"rekindle/agent/config"
	"rekindle/agent/etcd/datadir"
	"rekindle/agent/health/probe"
	"rekindle/agent/kube"
	"rekindle/agent/node"
	"rekindle/agent/plan"
	"rekindle/agent/status"
	"rekindle/internal/sleep"
)

const dataDir = "/var/lib/etcd/main"

// lone is the machine of an only master. Its agent can restart, and it can reboot.
type lone struct {
	*testing.T
	mode, root string
	base       *node.Base
	stop       func()
	began      time.Time
	unproved   bool // the next agent stores no delta

	mu sync.Mutex
	troubles
	steps []string // with the minute of each
}

type troubles struct {
	failing       string // names of checks
	check, save   error
	busy, standby bool
	lags          bool     // no delta is stored
	faults        []string // of the store
}

func alone(t *testing.T, mode string, story func(*lone)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		l := &lone{T: t, mode: mode, root: t.TempDir()}
		l.start("first")
		defer func() { l.stop() }()
		pass(time.Minute)
		l.began = time.Now()
		story(l)
	})
}

// start starts an agent with a publication.
func (l *lone) start(publication string) {
	b := node.New(l.root, "v1", &units{active: "active"}, slog.New(slog.DiscardHandler), false)
	b.Recorder = inMemory(l.T)
	b.Recorder.SetAssets(status.Assets{Manifest: publication})
	b.OwnNode.Set(nil, errHung)
	noServer := func() (*kube.Client, error) {
		if l.now().check == nil { // the only API server hangs
			time.Sleep(time.Minute)
		}
		return nil, errHung
	}
	w := &Watcher{Base: b, Instance: "i-1", Settings: Settings{Health: config.Health{Mode: l.mode, ReplaceAfter: 10 * time.Minute}},
		OwnServer: noServer, AnyServer: noServer, OnlyMaster: &OnlyMaster{
			Check:         func(context.Context) error { return l.now().check },
			Save:          func(context.Context) error { return l.now().save },
			StoreFaults:   func(context.Context) ([]string, error) { return l.now().faults, nil },
			Busy:          func() bool { return l.now().busy },
			InStandby:     func(context.Context) bool { return l.now().standby },
			Reboot:        func(context.Context) error { return l.note("reboot") },
			MarkUnhealthy: func(context.Context, string) error { b.Ending.Store(true); return l.note("replace") },
		}}
	w.Want.Etcd = []plan.Etcd{{Name: "main", DataDir: dataDir}}

	ctx, cancel := context.WithCancel(l.Context())
	b.Background.Go(func() { w.watch(ctx, l.checks) })
	if !l.unproved {
		b.Background.Go(func() { l.storeDeltas(ctx, b) })
	}
	l.base, l.stop = b, func() {
		cancel()
		b.Background.Wait()
	}
}

// storeDeltas keeps the status as the maintenance of etcd does.
func (l *lone) storeDeltas(ctx context.Context, b *node.Base) {
	for sleep.For(ctx, 10*time.Second) == nil {
		now := l.now()
		b.Recorder.Etcd("main", func(e *status.Etcd) {
			e.Leads = !strings.Contains(now.failing, etcdCheck)
			if e.Leads && !now.lags && now.check == nil {
				e.Delta = &status.EtcdDelta{Proved: time.Now()}
			}
		})
	}
}

// write lets etcd write to its log.
func (l *lone) write() {
	wal := filepath.Join(l.root, datadir.Data(dataDir), "member/wal/0.wal")
	err := errors.Join(os.MkdirAll(filepath.Dir(wal), 0o755), os.WriteFile(wal, nil, 0o600), os.Chtimes(wal, time.Now(), time.Now()))
	if err != nil {
		l.Fatal(err)
	}
}

func (l *lone) checks(context.Context) (all []Check) {
	for _, c := range policy {
		c.Unit, c.Every, c.Probe = "", 0, func(context.Context) error {
			if !strings.Contains(" "+l.now().failing+" ", " "+c.Name+" ") {
				return nil
			}
			return errorOf([]probe.Failure{{Probe: c.of, Component: probe.ComponentEtcd + "main", Why: errHung.Error()}})
		}
		if c.Replace || slices.Contains(causes, c.Name) {
			all = append(all, c)
		}
	}
	return all
}

func (l *lone) now() troubles {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.troubles
}

// suffer changes the troubles, and lets time pass.
func (l *lone) suffer(now troubles, d time.Duration) {
	l.mu.Lock()
	l.troubles = now
	l.mu.Unlock()
	pass(d)
}

func (l *lone) note(step string) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.steps = append(l.steps, fmt.Sprint(step, " ", int(time.Since(l.began).Minutes())))
	return nil
}

func (l *lone) want(steps, warning string) {
	l.Helper()
	l.mu.Lock()
	defer l.mu.Unlock()
	got, warned := strings.Join(l.steps, ", "), fmt.Sprint(l.base.Recorder.Snapshot().Warnings)
	if got != steps || !strings.Contains(warned, warning) {
		l.Errorf("got the steps %q and the warnings %s, want %q and %q", got, warned, steps, warning)
	}
}

// kill ends the agent, and leaves the files as they were while it ran.
func (l *lone) kill() {
	before := l.TempDir()
	err := os.CopyFS(before, os.DirFS(l.root))
	l.stop()
	if err = errors.Join(err, os.RemoveAll(l.root), os.CopyFS(l.root, os.DirFS(before))); err != nil {
		l.Fatal(err)
	}
}

func (l *lone) restart(publication string) {
	l.stop()
	pass(20 * time.Second)
	l.start(publication)
}

// long is time enough for every cure.
const long = 15 * time.Minute

var etcdFails = troubles{failing: "etcd api-server"}

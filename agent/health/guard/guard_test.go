package guard

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"rekindle/agent/host"
	"rekindle/agent/status"
	"rekindle/agent/status/reasons"
)

const (
	statusPath = "/run/status.json"
	walPath    = "/data/data/member/wal/0.wal"
	long       = time.Hour
)

// machine is the disk of an only master, and what its agent knows.
type machine struct {
	*testing.T
	root     string
	status   status.Status
	checkErr error
	stalls   bool // no delta is stored
	lasts    bool // etcd has its own volume
	armed    int
	off      bool
}

func (m *machine) touch(name string) {
	file := filepath.Join(m.root, name)
	err := errors.Join(os.MkdirAll(filepath.Dir(file), 0o755), os.WriteFile(file, nil, 0o600), os.Chtimes(file, time.Now(), time.Now()))
	if err != nil {
		m.Fatal(err)
	}
}

func (m *machine) unmount() {
	if err := os.RemoveAll(filepath.Join(m.root, "data")); err != nil {
		m.Fatal(err)
	}
}

func (m *machine) pass(d time.Duration) {
	<-time.After(d)
	synctest.Wait()
}

// serve lets the agent and etcd run.
func (m *machine) serve(d time.Duration) {
	m.touch(statusPath)
	ctx, cancel := context.WithTimeout(m.Context(), d)
	defer cancel()
	m.renewer().Run(ctx)
	m.touch(walPath)
}

func (m *machine) renewer() *Renewer {
	return &Renewer{Host: host.New(m.root), Logger: slog.New(slog.DiscardHandler), Members: []Member{{DataDir: "/data", Lasts: m.lasts}},
		Status: func() *status.Status {
			if !m.stalls {
				m.status.Etcd[0].Delta = &status.EtcdDelta{Proved: time.Now()}
			}
			return &m.status
		},
		Check:      func(context.Context) error { return m.checkErr },
		CheckGroup: func(context.Context) error { return nil },
		Armed:      func(context.Context) bool { return true }}
}

// boot starts the guard beside a story. Then the machine is reset: the next boot finds the disk as it was before the guard ended.
func (m *machine) boot(story func(shutDown func())) {
	m.pass(2 * time.Minute)
	if err := os.RemoveAll(filepath.Join(m.root, "run")); err != nil {
		m.Fatal(err)
	}
	ctx, cancel := context.WithCancel(m.Context())
	ready, ended := make(chan struct{}), make(chan error, 1)
	go func() { ended <- m.guard(func() { close(ready) }).Run(ctx) }()
	synctest.Wait()
	select {
	case <-ready:
		story(func() { cancel(); synctest.Wait() })
	default:
		if !m.off {
			m.Error("the guard holds the boot up")
		}
	}

	next := filepath.Join(m.TempDir(), "root")
	err := os.CopyFS(next, os.DirFS(m.root))
	if wal, missing := os.Stat(filepath.Join(m.root, walPath)); missing == nil {
		err = errors.Join(err, os.Chtimes(filepath.Join(next, walPath), wal.ModTime(), wal.ModTime()))
	}
	cancel()
	if err = errors.Join(err, <-ended); err != nil {
		m.Error(err)
	}
	m.root = next
}

func (m *machine) guard(ready func()) *Guard {
	return &Guard{Host: host.New(m.root), Logger: slog.New(slog.DiscardHandler), Console: io.Discard, StatusPath: statusPath,
		Arm:      func(context.Context) error { m.armed++; return nil },
		Ready:    func() error { ready(); return nil },
		PowerOff: func(context.Context) error { m.off = true; return nil }}
}

func (m *machine) hangs(func()) { m.pass(5 * time.Second) }
func (m *machine) idles(func()) { m.pass(long) }

func live(t *testing.T, story func(*machine)) (m *machine) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		m = &machine{T: t, root: t.TempDir()}
		m.status.Etcd = []status.Etcd{{Members: make([]status.EtcdMember, 1)}}
		m.status.StoreCheck = &status.StoreCheck{At: time.Now()}
		m.serve(time.Minute)
		story(m)
	})
	return m
}

func TestMachineThatDoesNotBootPowersOff(t *testing.T) {
	for name, story := range map[string]func(*machine){
		"it hangs again": func(m *machine) { m.boot(m.hangs); m.boot(m.hangs) },
		"nothing starts": func(m *machine) { m.boot(m.idles) },
		"it hangs as the agent and etcd start": func(m *machine) {
			m.boot(func(func()) { m.touch(statusPath); m.touch(walPath); m.pass(10 * time.Second) })
			m.boot(m.hangs)
		},
		"etcd stalled before the hang": func(m *machine) { m.stalls = true; m.serve(20 * time.Second); m.boot(m.idles) },
		"etcd has its own volume":      func(m *machine) { m.lasts = true; m.serve(time.Minute); m.unmount(); m.boot(m.idles) },
		"the store had caught up": func(m *machine) {
			m.checkErr = errors.New("S3 is away")
			m.serve(long)
			m.checkErr = nil
			m.serve(time.Minute)
			m.boot(m.idles)
		},
	} {
		t.Run(name, func(t *testing.T) {
			if m := live(t, story); !m.off || m.armed != 1 {
				t.Errorf("got off %t with the watchdog armed %d times, want off and once", m.off, m.armed)
			}
		})
	}
}

func TestMachineThatLivesIsKept(t *testing.T) {
	for name, first := range map[string]func(m *machine, shutDown func()){
		"the agent waits for S3":    func(m *machine, _ func()) { m.touch(statusPath); m.pass(long) },
		"etcd runs without it":      func(m *machine, _ func()) { m.touch(walPath); m.pass(long) },
		"a slow boot":               func(m *machine, _ func()) { m.pass(bootLimit - 5*time.Second); m.touch(statusPath); m.pass(long) },
		"a reboot during the boot":  func(_ *machine, shutDown func()) { shutDown() },
		"a reset soon after a boot": func(m *machine, _ func()) { m.serve(3 * time.Second) },
	} {
		t.Run(name, func(t *testing.T) {
			m := live(t, func(m *machine) {
				m.boot(func(shutDown func()) { first(m, shutDown) })
				m.boot(m.hangs)
			})
			if m.off {
				t.Error("the machine is off, want it kept")
			}
		})
	}
}

func TestMachineWithUnsavedWritesIsKept(t *testing.T) {
	warn := func(reason reasons.Reason) func(*machine) {
		return func(m *machine) { m.status.Warnings = []status.Warning{{Reason: reason}}; m.serve(5 * time.Second) }
	}
	for name, before := range map[string]func(*machine){
		"a test restore fails":          warn(reasons.EtcdDrillFailed),
		"the audit log is not uploaded": warn(reasons.AuditLogNotUploaded),
		"data was set aside":            warn(reasons.EtcdDataSetAside),
		"no node could boot":            warn(reasons.StoreIncomplete),
		"no deltas are stored":          func(m *machine) { m.stalls = true; m.serve(2 * time.Minute) },
		"etcd's log is hidden":          (*machine).unmount,
		"no node could boot, and the master steps aside": func(m *machine) {
			m.status.StoreCheck.Faults = 1
			warn(reasons.StoreIncomplete)(m)
			m.status.StoreCheck, m.status.Warnings = nil, nil
			m.serve(time.Minute)
		},
		"no backup is fit":     func(m *machine) { m.checkErr = errors.New("none"); m.serve(time.Minute) },
		"the agent is stopped": func(m *machine) { m.pass(2 * time.Minute); m.touch(walPath) },
		"the consent is torn":  func(m *machine) { m.touch(consentPath) },
		"other masters came":   func(m *machine) { m.status.Etcd[0].Members = make([]status.EtcdMember, 2); m.serve(5 * time.Second) },
	} {
		t.Run(name, func(t *testing.T) {
			m := live(t, func(m *machine) {
				before(m)
				m.boot(m.hangs)
				m.boot(m.idles)
			})
			if m.off || m.armed > 0 {
				t.Errorf("got off %t with the watchdog armed %d times, want neither", m.off, m.armed)
			}
		})
	}
}

// An operator puts the only master in Standby, and soon tries a kernel that does not boot. No group would replace the machine.
func TestStandbyEndsTheConsent(t *testing.T) {
	for name, stopsEtcd := range map[string]bool{"etcd runs": false, "etcd is stopped first": true} {
		t.Run(name, func(t *testing.T) {
			m := live(t, func(m *machine) {
				standby := time.Now().Add(time.Minute)
				ctx, cancel := context.WithDeadline(m.Context(), standby.Add(renewEvery+2*lookEvery))
				defer cancel()

				v := m.renewer()
				v.CheckGroup = func(context.Context) error {
					if time.Now().Before(standby) {
						m.stalls, m.status.Etcd[0].Delta = stopsEtcd, nil
						return nil
					}
					return errors.New("it is not in service in an Auto Scaling group")
				}
				v.Run(ctx)
				m.boot(m.idles)
			})
			if m.off {
				t.Error("the machine is off, want it kept")
			}
		})
	}
}

func TestTrialIsVoidOnceEtcdHasRunUnguarded(t *testing.T) {
	m := live(t, func(m *machine) {
		m.boot(m.hangs)
		m.pass(long)
		m.touch(walPath)
		m.boot(m.idles)
	})
	if m.off {
		t.Error("the machine is off, want it kept")
	}
}

func TestOperatorCanStartItAgain(t *testing.T) {
	m := live(t, func(m *machine) {
		m.boot(m.idles)
		m.off = false
		m.boot(m.idles)
	})
	if m.off {
		t.Error("the machine has powered off again")
	}
}

func TestRestartOfTheAgentIsNoBoot(t *testing.T) {
	live(t, func(m *machine) {
		if err := m.guard(func() {}).Run(m.Context()); err != nil || m.off || !exists(host.New(m.root), consentPath) {
			m.Errorf("got %v and off %t, want the consent kept", err, m.off)
		}
	})
}

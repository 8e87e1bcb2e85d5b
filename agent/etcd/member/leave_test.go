package member

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"rekindle/agent/config"
	"rekindle/agent/node"
	"rekindle/agent/plan"
	"rekindle/agent/status"
)

// On the leader's node, Save waits until the deltas cover all earlier writes or the member loses leadership. On other nodes it returns
// immediately.
func TestSave(t *testing.T) {
	for name, c := range map[string]struct {
		leads, disabled bool
		restarts        bool               // the service has just stopped
		then            func(*status.Etcd) // after 3 s
		takes           time.Duration
		fails           bool
	}{
		"leads":             {leads: true, then: func(e *status.Etcd) { e.Delta.Proved = time.Now() }, takes: 3 * time.Second},
		"leads no longer":   {leads: true, then: func(e *status.Etcd) { e.Leads = false }, takes: 3 * time.Second},
		"the store is away": {leads: true, then: func(*status.Etcd) {}, takes: 10 * time.Second, fails: true},
		"another one leads": {then: func(*status.Etcd) {}},
		"leads again after a restart of the service": {restarts: true, takes: 3 * time.Second,
			then: func(e *status.Etcd) { e.Leads, e.Delta.Proved = true, time.Now() }},
		"no backups": {leads: true, disabled: true, then: func(*status.Etcd) {}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				m, _ := telling(t)
				m.Recorder.Etcd("main", func(e *status.Etcd) {
					e.Leads, e.Delta = c.leads, &status.EtcdDelta{Proved: time.Now()}
				})
				n := &node.Node{Inputs: &node.Inputs{Config: config.Config{Etcd: config.Etcd{Backup: config.EtcdBackup{Disabled: c.disabled}}}},
					Want: &plan.Plan{Etcd: []plan.Etcd{toldMember}}}
				if c.restarts {
					ended, end := context.WithCancel(t.Context())
					end()
					m.Run(ended, node.Cloud{}, nil, Settings{}, nil)
				}
				began := time.Now()
				time.AfterFunc(3*time.Second, func() { m.Recorder.Etcd("main", c.then) })
				ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
				defer cancel()
				err := m.Save(ctx, n)
				if took := time.Since(began); (err != nil) != c.fails || took < c.takes || took > c.takes+saveEvery*3/2 {
					t.Errorf("after %s: %v", took, err)
				}
				time.Sleep(3 * time.Second) // let the timer fire
			})
		})
	}
}

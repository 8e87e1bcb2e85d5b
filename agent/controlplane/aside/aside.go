package aside

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"rekindle/agent/kube"
	"rekindle/agent/kubelet"
	"rekindle/agent/node"
	"rekindle/agent/status/progress"
	"rekindle/internal/sleep"
)

const (
	// stepDownLimit is how long etcd's leader may take to step down. The work goes on even if the store or etcd does not answer.
	stepDownLimit = 10 * time.Second
	// etcdReturnsWithin is how long the API server waits for etcd after the work. With less it may start, give up and be backed off.
	etcdReturnsWithin = 2 * time.Minute
	// returnPoll is how often etcd is asked meanwhile.
	returnPoll = 250 * time.Millisecond
)

// The static pods that step aside. The last two hold Leases of the same names.
const (
	apiServer         = "kube-apiserver"
	controllerManager = "kube-controller-manager"
	scheduler         = "kube-scheduler"
)

var pods = []string{apiServer, controllerManager, scheduler}

// Work is what a master steps aside for.
type Work struct {
	Why       string
	StopsEtcd bool
	Final     bool      // the instance ends, so no write may follow
	EtcdGone  bool      // etcd ends already, so there are no requests to finish
	By        time.Time // when pods that still run are killed; zero leaves them their grace periods
}

// Parts are the master's components. All are required.
type Parts struct {
	// AwaitExit is that of kubelet.StaticPods.
	AwaitExit   func(ctx context.Context, manifest string, by time.Time) error
	Admin       func() (*kube.Client, error) // of the local API server, as its administrator
	APIServes   func(context.Context) bool
	EtcdAnswers func(context.Context) bool // the members run as the files on disk say
	StepDown    func(context.Context) error
}

// Master steps aside and returns. It is safe for concurrent use.
type Master struct {
	*node.Base
	Parts
	Retired atomic.Bool // it has stepped aside for its instance's end

	mu    sync.Mutex // held while the master leaves or returns
	works int        // under way
	steps int        // ever begun
}

// Step returns when the work may begin. The caller calls back after it, once. The master returns in the background when no work is left.
func (m *Master) Step(ctx context.Context, work Work) (back func()) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.works++
	m.steps++
	if work.Final {
		m.Retired.Store(true)
	}

	m.Logger.Info("stepping aside", "why", work.Why)
	defer progress.Waiting(ctx, "stepping aside", "clients to move to other masters: "+work.Why)()
	// An API server that is down has no clients to spare, and the work may be what mends it.
	serves := !work.EtcdGone && m.APIServes(ctx)
	mustEnd := work.Final || work.EtcdGone
	if serves || mustEnd || m.isParked() {
		m.Aside.Set(true, nil)
		m.warn(ctx, "the API server may still have clients", m.stopPods(ctx, serves, work.By))
	}

	if work.StopsEtcd {
		limited, cancel := context.WithTimeout(ctx, stepDownLimit)
		defer cancel()
		m.warn(ctx, "etcd may have to elect another leader", m.StepDown(limited))
	}
	return m.endWork
}

func (m *Master) isParked() bool { return kubelet.IsParked(m.Host, kubelet.ManifestOf(apiServer)) }

// stopPods ends the three pods. The only API server does not wait, since its clients have nowhere to go.
func (m *Master) stopPods(ctx context.Context, serves bool, by time.Time) error {
	alone := serves && m.IsAlone(ctx)
	for _, pod := range pods {
		if err := kubelet.Park(m.Host, kubelet.ManifestOf(pod)); err != nil {
			return err
		}
	}

	var handing sync.WaitGroup
	for _, pod := range []string{controllerManager, scheduler} {
		handing.Go(func() {
			err := m.AwaitExit(ctx, kubelet.ManifestOf(pod), by)
			if err == nil && serves && m.isParked() {
				err = m.releaseLease(ctx, pod)
			}
			if err != nil {
				m.Logger.Info("a Lease may have to expire", "lease", pod, "error", err)
			}
		})
	}
	defer handing.Wait()

	if alone {
		handing.Wait()
		by = time.Now()
	}
	return m.AwaitExit(ctx, kubelet.ManifestOf(apiServer), by)
}

func (m *Master) endWork() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.works--
	if steps := m.steps; m.works == 0 {
		m.Spawn(func(ctx context.Context) { m.comeBack(ctx, steps) })
	}
}

// comeBack returns the master to service once etcd answers, unless more than so many works have begun.
func (m *Master) comeBack(ctx context.Context, steps int) {
	waiting, cancel := context.WithTimeout(ctx, etcdReturnsWithin)
	defer cancel()
	for m.isParked() && waiting.Err() == nil && !m.EtcdAnswers(waiting) {
		_ = sleep.For(waiting, returnPoll) // the loop ends with the context
	}
	m.insistOnReturn(ctx, steps)
}

func (m *Master) insistOnReturn(ctx context.Context, steps int) {
	for {
		err := m.returnAfter(steps)
		m.warn(ctx, "the master cannot return to service", err)
		if err == nil || sleep.For(ctx, node.RetryPause) != nil {
			return
		}
	}
}

func (m *Master) returnAfter(steps int) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.steps != steps {
		return nil
	}

	if m.isParked() {
		m.Logger.Info("returning to service")
	}
	var errs []error
	for _, pod := range pods {
		errs = append(errs, kubelet.Unpark(m.Host, kubelet.ManifestOf(pod)))
	}
	m.Aside.Set(false, nil)
	m.Retired.Store(false)
	return errors.Join(errs...)
}

// Recover returns a master to service that an earlier agent has left aside. It needs no plan and no store.
func (m *Master) Recover() {
	if m.returnAfter(0) != nil {
		m.Spawn(func(ctx context.Context) { m.insistOnReturn(ctx, 0) })
	}
}

func (m *Master) warn(ctx context.Context, text string, err error) {
	if err != nil && ctx.Err() == nil {
		m.Logger.Warn(text, "error", err)
	}
}

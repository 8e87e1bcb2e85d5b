package rollout

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"time"

	"rekindle/agent/assets"
	"rekindle/agent/kube"
	"rekindle/agent/node"
	"rekindle/agent/rollout/masters"
	"rekindle/agent/rollout/memory"
	"rekindle/agent/rollout/record"
	"rekindle/agent/rollout/worker"
	"rekindle/agent/status/reasons"
)

// cluster implements follower.Cluster with functions. LockFunc gives the reason.
type cluster struct {
	look   func(context.Context, string) (record.View, error)
	report func(context.Context, record.NodeReport, record.View) record.Answer
	lock   func(context.Context, string, bool) (func(), error)
	settle func(context.Context, ...string) error
}

func (c cluster) Look(ctx context.Context, unless string) (record.View, error) {
	return c.look(ctx, unless)
}

func (c cluster) Report(ctx context.Context, r record.NodeReport, v record.View) record.Answer {
	return c.report(ctx, r, v)
}

func (c cluster) Lock(ctx context.Context, what string, sparesEtcd bool) (func(), error) {
	return c.lock(ctx, what, sparesEtcd)
}

func (c cluster) Settle(ctx context.Context, keep ...string) error { return c.settle(ctx, keep...) }

// look implements Cluster.Look.
func (r *Coordinator) look(ctx context.Context, unless string) (record.View, error) {
	n := r.current()
	options, err := n.storeOptions()
	if err != nil {
		return record.View{}, err
	}
	opening, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	objects, err := assets.Open(opening, options)

	if reason, _ := reasons.Of(err); err != nil && reason != reasons.StoreUnreachable && ctx.Err() == nil {
		r.Recorder.SetWarnings(reasons.ManifestStale, "run `rekindle publish` again", "the newest manifest is unusable: "+reasons.Message(err))
	}
	switch {
	case err != nil:
		return record.View{}, err
	case objects.State().Stale != "":
		r.Recorder.SetWarnings(reasons.ManifestStale, "", objects.State().Stale)
		return record.View{}, errors.New(objects.State().Stale)
	}
	r.Recorder.Resolve(reasons.ManifestStale)
	r.looked.Store(new(objects.Publication()))

	if id := objects.Publication().ID; id == unless || id == "" {
		return record.View{Newest: objects.Publication()}, nil
	}
	view, err := record.ReadView(ctx, objects, n.records)
	r.NoteAddons(view.Record)
	return view, err
}

// report implements Cluster.Report.
func (r *Coordinator) report(ctx context.Context, own record.NodeReport, v record.View) record.Answer {
	n := r.current()
	if n.isServer() {
		own.Queued = r.queued.Load() != nil
		if was, _, _ := r.own.Get(); !reflect.DeepEqual(was, own) {
			r.own.Set(own, nil)
		}
		return r.decider.Answer(own.Request)
	}

	l := worker.Link{Name: n.want.Node, Registers: n.registers(), Patience: n.timeouts.Turn, Records: n.records}
	l.Own, _, l.OwnError = r.OwnNode.Get()
	l.Patch = func(ctx context.Context, name string, patch map[string]any) error {
		client, err := r.Client(n.api(), kube.NodeConfig)
		if err != nil {
			return err
		}
		return masters.LiveNodes{Client: client}.Patch(ctx, name, patch)
	}
	return r.reporter.Report(ctx, l, own, v)
}

// lock implements Cluster.Lock. The node stays marked as restarting until it settles.
func (r *Coordinator) lock(ctx context.Context, what string, sparesEtcd bool) (func(), error) {
	n := r.current()
	if !n.isServer() {
		return func() {}, nil
	}

	lock := r.newLock(n)
	if sparesEtcd {
		lock.Others = func(ctx context.Context) error { return r.checkRollout(ctx, n) }
	}
	release, _, err := lock.Acquire(ctx, what)
	return func() {
		if err := lock.Unlock(ctx, release); err != nil {
			r.Logger.Warn("cannot release the restart lock", "error", err)
		}
	}, err
}

// settle implements Cluster.Settle.
func (r *Coordinator) settle(ctx context.Context, keep ...string) error {
	ctx, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()
	n := r.current()
	err := node.WriteDurably(ctx, r.Host, runningPath, []byte(n.objects.Publication().ID+"\n"), 0o644)
	err = errors.Join(err, memory.RemoveOldFiles(r.Host))
	r.prune(ctx, n, keep...)
	if !n.isServer() {
		return err
	}

	r.RecordRunning(ctx, n)
	if unhealthy := r.Healthy(ctx, n); unhealthy != nil {
		return fmt.Errorf("other servers keep waiting for this one: %w", unhealthy)
	}
	return errors.Join(err, r.mark(ctx, n, ""), r.recordHeld(ctx, n))
}

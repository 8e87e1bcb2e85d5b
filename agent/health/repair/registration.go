package repair

import (
	"context"
	"errors"

	"rekindle/agent/config"
	"rekindle/agent/health/probe"
)

// errNoNode means that the kubelet responds but the API server has no Node for it.
var errNoNode = errors.New("the API server has no Node for it")

// registered extends the kubelet check to require a Node. A Node that was deleted, or lost in an etcd restore, is recreated only when
// the kubelet starts (https://github.com/kubernetes/kubernetes/issues/71398). Until then the machine gets no pods.
func (w *Watcher) registered(check func(context.Context) error) func(context.Context) error {
	return func(ctx context.Context) error {
		if err := check(ctx); err != nil {
			return err
		}
		if own, _, err := w.OwnNode.Get(); err == nil && own == nil { // after an error the Node's existence is unknown
			return errNoNode
		}
		return nil
	}
}

// registerAgain restarts the kubelet at once, because the Node was lost and not deleted on purpose. The restart needs no turn, because pods
// keep running.
func (w *Watcher) registerAgain(ctx context.Context) {
	own, _, err := w.OwnNode.Get()
	isGone := own == nil && err == nil
	if !isGone || !w.Health.Does(config.HealthRepair) || w.Ending.Load() {
		return
	}

	ctx, cancel := context.WithTimeout(ctx, restartLimit)
	defer cancel()
	state, err := w.Units.State(ctx, probe.KubeletUnit)
	if err == nil && state.Active == "active" {
		w.Logger.Info("health: the cluster has lost this node's Node, so the kubelet restarts")
		err = w.Units.Do(ctx, "restart", probe.KubeletUnit)
	}
	if err != nil {
		w.Logger.Warn("health: restart", "unit", probe.KubeletUnit, "error", err)
	}
}

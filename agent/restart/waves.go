package restart

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/util/version"

	"rekindle/agent/kube"
	"rekindle/agent/node"
	"rekindle/agent/nodes"
	"rekindle/agent/sleep"
)

// ErrQueued means that this node is still waiting for its turn. It keeps running unchanged; this is not a failure.
var ErrQueued = errors.New("not yet")

const (
	// turnWait is how long an apply waits for its turn. If the turn comes later, the plan is applied again.
	turnWait = 20 * time.Second
	// turnRetry is the retry interval for the lock in the store, which sends no notifications.
	turnRetry = 10 * time.Second
	// turnAnswerTimeout is how long to wait for any answer from the masters. Earlier releases never answer.
	turnAnswerTimeout = 5 * time.Minute
)

// waveUnits run on every node. On nodes without a control plane they restart in waves.
var waveUnits = []string{"containerd.service", "kubelet.service"}

// wave requests a turn from the masters through this node's Node. A Node that is not ready does not wait: it has nothing to lose, and
// the change may fix it.
func (r *Coordinator) wave(ctx context.Context, n *node.Node, what []string) (releaseFunc, error) {
	client, err := r.Client(n, kube.NodeConfig)
	if err != nil {
		return nil, err
	}
	recovered := r.baseline(ctx, n)
	done := func(ctx context.Context, failed error) error {
		if failed != nil {
			return nil // keep the turn, which blocks other nodes
		}
		if err := awaitSettled(ctx, recovered, healthTimeout(n), nil); err != nil {
			return err
		}
		own, err := kube.Get[corev1.Node](ctx, client, kube.Nodes, "", n.Want.Node)
		if err == nil {
			err = r.annotateRefusal(ctx, n)
		}
		if err != nil {
			return err
		}
		return endRequest(ctx, client, own)
	}
	for began := time.Now(); ; {
		own, err := kube.Get[corev1.Node](ctx, client, kube.Nodes, "", n.Want.Node)
		if apierrors.IsNotFound(err) || err == nil && !nodes.Status(own, nil).Ready {
			return done, nil
		}
		waits := "the masters have not answered"
		if err == nil {
			r.apiDownSince = time.Time{}
			request := restartRequest(n, own, what)
			turn := nodes.TurnOf(own)
			if was := nodes.RestartRequestOf(own); was == nil || *was != request {
				err = annotate(ctx, client, own.Name, map[string]any{nodes.AnnotationRestart: request})
			} else if turn.Grants(&request) || turn == nil && time.Since(request.Asked) > turnAnswerTimeout {
				return done, r.checkNewerEdition(ctx, n)
			} else if turn != nil && turn.Waits != "" {
				if waits = turn.Waits; turn.Refused == request.Of && request.Of != "" && r.holdBack(ctx, n, waits) {
					return nil, fmt.Errorf("%w: %s", ErrQueued, waits)
				}
			}
		} else if r.apiDownSince.IsZero() {
			r.apiDownSince = time.Now()
		} else if time.Since(r.apiDownSince) > n.Config.Timeouts.Turn { // the change may be what lets it reach the API server again
			return done, nil
		}
		if err != nil {
			waits = "cannot request a turn from the masters: " + err.Error()
		}
		if time.Since(began) > turnWait || sleep.For(ctx, healthPause) != nil {
			return nil, fmt.Errorf("%w: %s", ErrQueued, waits)
		}
	}
}

// restartRequest returns this node's request, reusing the existing one if nothing has changed.
func restartRequest(n *node.Node, own *corev1.Node, what []string) nodes.RestartRequest {
	request := nodes.RestartRequest{What: strings.Join(what, ", "), Of: Edition(n.Objects), Asked: time.Now().UTC().Truncate(time.Second)}
	request.AnyTime = !forPublished(n)
	runs, errRuns := version.ParseGeneric(own.Status.NodeInfo.KubeletVersion)
	next, errNext := version.ParseGeneric(n.Version)
	request.Drain = errRuns == nil && errNext == nil && runs.Minor() != next.Minor()
	if was := nodes.RestartRequestOf(own); was != nil && was.What == request.What && was.Of == request.Of && was.Drain == request.Drain && was.AnyTime == request.AnyTime {
		return *was
	}
	return request
}

// clearRequest removes a request that an earlier agent left or that is no longer needed, once this node is healthy.
func (r *Coordinator) clearRequest(ctx context.Context, n *node.Node) error {
	if err := r.annotateRefusal(ctx, n); err != nil {
		return err
	}
	own, _, _ := r.OwnNode.Get()
	if own == nil || nodes.RestartRequestOf(own) == nil {
		return nil
	}
	client, err := r.Client(n, kube.NodeConfig)
	if err != nil {
		return err
	}
	return endRequest(ctx, client, own)
}

// endRequest removes a ready Node's request, which ends its turn.
func endRequest(ctx context.Context, client *kube.Client, own *corev1.Node) error {
	request := nodes.RestartRequestOf(own)
	if request == nil {
		return nil // the Node was not ready, so it made no request
	}
	if state := nodes.Status(own, nil); !state.Ready {
		return errors.New(state.Message)
	}
	change := map[string]any{nodes.AnnotationRestart: nil}
	if nodes.TurnOf(own).Grants(request) {
		change[nodes.AnnotationRestarted] = request.Of
	}
	return annotate(ctx, client, own.Name, change)
}

// annotate patches a Node's annotations. A nil value removes one, and non-string values are encoded as JSON.
func annotate(ctx context.Context, client *kube.Client, node string, change map[string]any) error {
	for name, value := range change {
		if _, text := value.(string); value == nil || text {
			continue
		}
		data, err := json.Marshal(value)
		if err != nil {
			return err
		}
		change[name] = string(data)
	}
	return client.Patch(ctx, kube.Nodes, "", node, map[string]any{"metadata": map[string]any{"annotations": change}}, "")
}

// AwaitTurn triggers a resync whenever this node is granted a turn.
func (r *Coordinator) AwaitTurn(ctx context.Context) {
	for had := (time.Time{}); ; {
		own, changed, _ := r.OwnNode.Get()
		if own != nil {
			if turn := nodes.TurnOf(own); turn.Grants(nodes.RestartRequestOf(own)) && !turn.Granted.Equal(had) {
				had = turn.Granted
				r.Resync()
			}
		}
		select {
		case <-ctx.Done():
			return
		case <-changed:
		}
	}
}

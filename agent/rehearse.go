package agent

import (
	"context"
	"errors"
	"time"

	"rekindle/agent/health/readiness"
	"rekindle/agent/node"
	"rekindle/agent/plan"
	"rekindle/agent/rollout/ownunit"
	"rekindle/agent/status/reasons"
)

// readStoreWithin limits one read of the store by a restarted agent. The roll-out waits for it.
const readStoreWithin = 30 * time.Second

func (a *Agent) startTrial() ownunit.Trial {
	return ownunit.Trial{Host: a.Host, Units: a.Units, StartedWith: a.options.StartedWith}
}

// resumeOwnStart goes on with the trial of the agent's start, if this boot belongs to a turn.
func (a *Agent) resumeOwnStart(ctx context.Context, n *node.Node) error {
	from, to := a.rollouts.Trying()
	if id := n.Objects.Publication().ID; to == "" || to != id {
		return a.startTrial().Forget(id)
	}
	return a.startTrial().Resume(ctx, from, to, ownunit.Changed(new(plan.Plan), n.Want))
}

// checkOwnStart fails until the agent runs with the files that n's publication has for its start, and has read the store with them.
func (a *Agent) checkOwnStart(ctx context.Context, n *node.Node) []readiness.Failure {
	if n == nil {
		return nil
	}

	err := a.startTrial().Check(ctx, n.Objects.Publication().ID, a.readNewest)
	if err == nil {
		return nil
	}
	refused := errors.Is(err, ownunit.ErrRefused)
	return []readiness.Failure{{Component: "the agent", Why: reasons.Message(err), Certain: refused, Shared: !refused}}
}

// readNewest reads the newest manifest as a boot does, without the settings of cluster.yaml.
func (a *Agent) readNewest(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, readStoreWithin)
	defer cancel()

	fresh := newAgent(a.options)
	o, err := fresh.findStore(ctx)
	if err != nil {
		return err
	}
	objects, err := fresh.openStore(ctx, o.clients, o.config, "")
	if err == nil && objects.State().Stale != "" {
		err = errors.New(objects.State().Stale)
	}
	return err
}

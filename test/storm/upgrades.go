package storm

import (
	"context"
	"time"

	"rekindle/agent/config"
)

// upgradeLasts is how long the operator follows a minor upgrade. On two cores, each node's turn takes about two minutes.
const upgradeLasts = 10 * time.Minute

// upgrade publishes one step between two minor versions of Kubernetes, and follows its roll-out.
func upgrade(ctx context.Context, s *storm, h *Happening) error {
	if err := s.change(ctx, func(now settings) error { return s.nextStep(ctx, now, h.Pick%2 == 0) }); err != nil {
		return err
	}

	ctx, cancel := context.WithTimeout(ctx, upgradeLasts)
	defer cancel()
	_, _ = s.Command(ctx, "rollout", "status", s.store(), "--wait") // awaitWhole judges the result
	return nil
}

// nextStep changes the versions. From the old version it upgrades the masters, or with whole all nodes. While the masters are ahead, it
// takes them back, or with whole finishes the upgrade. After a finished upgrade it takes the other nodes back.
func (s *storm) nextStep(ctx context.Context, now settings, whole bool) (err error) {
	if s.nextVersion == "" {
		if s.nextVersion, err = s.AddNext(); err != nil {
			return err
		}
	}

	const masters, nodes = "kubernetes.version", "kubernetes.nodeVersion"
	switch {
	case now[masters] == nil && whole:
		now[masters] = s.nextVersion
	case !s.commitTo(newSettings):
		return errLeftOut
	case now[nodes] == nil:
		first, _ := config.Check("cluster.yaml", s.original) // it has been published
		now[masters], now[nodes] = s.nextVersion, first.Kubernetes.Version
	case whole:
		delete(now, nodes)
	default:
		if _, err := s.Command(ctx, "rollout", "status", s.store()); err != nil { // the guide waits for the nodes first
			return errLeftOut
		}
		delete(now, nodes)
		delete(now, masters)
	}
	return nil
}

// A storm has the last release's agents, or settings that those cannot read.
const (
	releasedAgents = 1 + iota
	newSettings
)

// commitTo reports whether the storm may have one of the two. The first call decides.
func (s *storm) commitTo(choice int32) bool {
	return s.committed.CompareAndSwap(0, choice) || s.committed.Load() == choice
}

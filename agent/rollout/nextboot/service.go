package nextboot

import (
	"context"
	"reflect"
	"slices"
	"strings"
	"time"

	"rekindle/agent/apply"
	"rekindle/agent/host"
	"rekindle/agent/plan"
)

const (
	revertUnit = "rekindle-revert.service"
	// jobTimeout limits a request to systemd.
	jobTimeout = 2 * time.Minute
)

// Manager is systemd, by a connection that needs no system bus.
type Manager interface {
	apply.Units
	// Definition returns what systemd starts a unit with.
	Definition(ctx context.Context, unit string) (host.Definition, error)
	// Reboot begins an orderly reboot.
	Reboot(ctx context.Context) error
}

// Service is the unit that runs the agent.
type Service struct {
	Manager     Manager
	StartedWith host.Definition // when this process began
}

// isBehind reports whether systemd would start the agent differently now.
func (s *Service) isBehind(ctx context.Context) (bool, error) {
	if s == nil {
		return false, nil
	}
	ctx, cancel := context.WithTimeout(ctx, jobTimeout)
	defer cancel()

	if err := s.Manager.Reload(ctx); err != nil {
		return false, err
	}
	now, err := s.Manager.Definition(ctx, plan.AgentUnit)
	return !reflect.DeepEqual(now, s.StartedWith), err
}

// names reports whether the unit or its variables name one of some paths, as a script or a CA bundle.
func (s *Service) names(paths []string) bool {
	if s == nil {
		return false
	}
	for _, text := range s.StartedWith.Files {
		if slices.ContainsFunc(paths, func(p string) bool { return strings.Contains(text, p) }) {
			return true
		}
	}
	return false
}

// restartWatched restarts the agent once rekindle-revert.service watches it.
func (s *Service) restartWatched(ctx context.Context) error {
	limited, cancel := context.WithTimeout(ctx, jobTimeout)
	defer cancel()

	if _, err := s.Manager.Enable(limited, revertUnit, true); err != nil { // a published unit may not want it
		return err
	}
	if err := s.Manager.Do(limited, "restart", revertUnit); err != nil {
		return err
	}
	return s.restart(ctx)
}

// restart has systemd read the files on the disk, and start the agent with them. In the agent, that ends ctx.
func (s *Service) restart(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, jobTimeout)
	defer cancel()

	if err := s.Manager.Reload(ctx); err != nil {
		return err
	}
	return s.Manager.Do(ctx, "restart", plan.AgentUnit)
}

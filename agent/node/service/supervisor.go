package service

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"
)

// stopLimit is how long a service may take to stop. More keeps those that have stopped before it down for longer. Less gives up on a
// service that is only releasing a lease or a lock.
const stopLimit = time.Minute

// Supervisor runs services, and restarts those whose settings change. It is safe for concurrent use.
type Supervisor struct {
	spawn  func(func(context.Context))
	logger *slog.Logger

	mu      sync.Mutex // held during an update
	started map[string]*started
}

// started is a service whose Run has been called.
type started struct {
	Service
	cancel   context.CancelFunc
	stopping bool
	done     chan struct{} // closed when Run has returned
}

// NewSupervisor returns a Supervisor without services. spawn runs a function in a goroutine; its owner stops all services by ending
// that function's context, and waits for them.
func NewSupervisor(spawn func(func(context.Context)), logger *slog.Logger) *Supervisor {
	return &Supervisor{spawn: spawn, logger: logger, started: map[string]*started{}}
}

// Update makes the listed services run as described, and leaves the others alone. It stops those that differ, from last to first, and
// then starts the missing ones, from first to last. So a port can move between services, and the first is down for the shortest time.
//
// It takes no context, because an interrupted update would leave services down. If a service does not stop in time, Update starts
// nothing and returns an error. A service may call Update, unless that changes its own settings.
func (s *Supervisor) Update(wanted []Service) error {
	s.mu.Lock()
	defer s.mu.Unlock()

	for _, next := range slices.Backward(wanted) {
		if old := s.started[next.Name]; old != nil && old.yieldsTo(next) {
			if err := s.stop(old); err != nil {
				return err
			}
		}
	}

	for _, next := range wanted {
		if next.Run != nil && s.started[next.Name] == nil {
			s.start(next)
		}
	}
	return nil
}

// yieldsTo reports whether the service must stop now for next.
func (s *started) yieldsTo(next Service) bool {
	busy := s.Busy != nil && s.Busy()
	return s.stopping || !busy && !s.Same(next)
}

func (s *Supervisor) stop(old *started) error {
	s.logger.Info("stopping a service whose settings have changed", "service", old.Name)
	old.stopping = true
	old.cancel()
	select {
	case <-old.done:
	case <-time.After(stopLimit):
		return fmt.Errorf("service %s: not stopped within %s", old.Name, stopLimit)
	}

	if old.Clear != nil {
		old.Clear()
	}
	delete(s.started, old.Name)
	return nil
}

func (s *Supervisor) start(next Service) {
	if next.Begin != nil {
		next.Begin()
	}

	wanted, cancel := context.WithCancel(context.Background())
	done := make(chan struct{})
	s.started[next.Name] = &started{Service: next, cancel: cancel, done: done}
	s.spawn(func(ctx context.Context) {
		defer close(done)
		ctx, stop := context.WithCancel(ctx)
		defer stop()
		defer context.AfterFunc(wanted, stop)()
		next.Run(ctx)
	})
}

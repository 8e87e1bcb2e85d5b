package service

import (
	"context"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// scene records what a Supervisor does to its services.
type scene struct {
	*testing.T
	supervisor *Supervisor
	mu         sync.Mutex
	events     []string
}

// play runs a story, stops the agent, and returns the events that the story has not seen.
func play(t *testing.T, story func(*scene)) (last string) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		ctx, stop := context.WithCancel(t.Context())
		var all sync.WaitGroup
		spawn := func(run func(context.Context)) { all.Go(func() { run(ctx) }) }
		s := &scene{T: t, supervisor: NewSupervisor(spawn, slog.New(slog.DiscardHandler))}

		story(s)
		stop()
		all.Wait()
		last = s.happened()
	})
	return last
}

func (s *scene) happened() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	text := strings.Join(s.events, ", ")
	s.events = nil
	return text
}

// service returns a service that takes a second to stop.
func (s *scene) service(name string, port int) Service {
	note := func(event string) {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.events = append(s.events, fmt.Sprintf("%s %s%d", event, name, port))
	}
	return Service{
		Name:     name,
		Settings: []int{port},
		Begin:    func() { note("begin") },
		Clear:    func() { note("clear") },
		Run: func(ctx context.Context) {
			<-ctx.Done()
			time.Sleep(time.Second)
			note("end")
		},
	}
}

func (s *scene) update(want string, services ...Service) {
	s.Helper()
	err := s.supervisor.Update(services)
	if got := s.happened(); err != nil || got != want {
		s.Errorf("got %q and the error %v, want %q", got, err, want)
	}
}

func TestOnlyChangedServicesRestart(t *testing.T) {
	last := play(t, func(s *scene) {
		s.update("begin a1", s.service("a", 1))
		s.update("begin b2", s.service("a", 1), s.service("b", 2), Service{Name: "c"})
		s.update("", s.service("a", 1))
		s.update("end b2, clear b2, begin b3", s.service("a", 1), s.service("b", 3))
		s.update("end b3, clear b3", s.service("a", 1), Service{Name: "b"})
	})
	if last != "end a1" {
		t.Errorf("when the agent stops: %q, want the end of a1, which keeps its warnings", last)
	}
}

func TestServicesCanSwapPorts(t *testing.T) {
	play(t, func(s *scene) {
		s.update("begin a1, begin b2", s.service("a", 1), s.service("b", 2))
		s.update("end b2, clear b2, end a1, clear a1, begin a2, begin b1", s.service("a", 2), s.service("b", 1))
	})
}

func TestABusyServiceRestartsLater(t *testing.T) {
	play(t, func(s *scene) {
		draining, busy := s.service("a", 1), true
		draining.Busy = func() bool { return busy }
		s.update("begin a1", draining)
		s.update("begin b1", s.service("a", 2), s.service("b", 1))

		busy = false
		s.update("end a1, clear a1, begin a2", s.service("a", 2), s.service("b", 1))
	})
}

func TestAFinishedServiceDoesNotRunAgain(t *testing.T) {
	play(t, func(s *scene) {
		hook := s.service("a", 1)
		hook.Run = func(context.Context) {}
		s.update("begin a1", hook)
		synctest.Wait()
		s.update("", hook)
	})
}

func TestAServiceThatHangsGetsNoSuccessor(t *testing.T) {
	play(t, func(s *scene) {
		hanging, release := s.service("a", 1), make(chan struct{})
		hanging.Run = func(context.Context) { <-release }
		s.update("begin a1", hanging)

		err := s.supervisor.Update([]Service{s.service("a", 2)})
		if got := s.happened(); err == nil || got != "" {
			s.Errorf("got %q and the error %v, want only an error", got, err)
		}

		close(release)
		s.update("clear a1, begin a1", s.service("a", 1))
	})
}

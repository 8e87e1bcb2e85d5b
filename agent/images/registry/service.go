package registry

import (
	"context"
	"fmt"
	"iter"
	"log/slog"
	"net/http"
	"net/netip"
	"sync"
	"time"

	"rekindle/agent/assets"
	"rekindle/agent/status"
	"rekindle/agent/status/reasons"
	"rekindle/internal/sleep"
	"rekindle/internal/sockets"
)

// listenPause lies between two attempts to get the port.
const listenPause = 5 * time.Second

// Service runs the registry on a node. All fields are required.
type Service struct {
	Address  netip.AddrPort
	Store    assets.Options
	Own      func() *assets.Store // the publication that the node runs
	Addons   func() string        // the ID of the add-ons' publication, or ""
	Recorder *status.Recorder
	Logger   *slog.Logger
}

// Run serves until ctx ends. The socket stays open: see sockets.Release.
func (s *Service) Run(ctx context.Context) {
	others := &later{options: s.Store, addons: s.Addons, asked: make(chan chan struct{}, 1024)}
	var looking sync.WaitGroup
	defer looking.Wait()
	looking.Go(func() { others.run(ctx) })

	handler := NewHandler(func(ctx context.Context, fresh bool) iter.Seq[*assets.Store] {
		return func(yield func(*assets.Store) bool) {
			if !yield(s.Own()) {
				return
			}
			for _, other := range others.stores(ctx, fresh) {
				if other != nil && !yield(other) {
					return
				}
			}
		}
	}, s.Logger)

	for {
		err := s.serve(ctx, handler)
		if ctx.Err() != nil {
			return
		}
		s.Recorder.SetWarnings(reasons.ImagesNotServed, "", fmt.Sprint("registry: ", err))
		_ = sleep.For(ctx, listenPause) // serve then returns at once
	}
}

func (s *Service) serve(ctx context.Context, handler http.Handler) error {
	listener, err := sockets.Lasting(s.Address, s.Logger)
	if err != nil {
		return err
	}
	s.Recorder.Resolve(reasons.ImagesNotServed)

	server := &http.Server{Handler: handler, ReadHeaderTimeout: 10 * time.Second, IdleTimeout: time.Minute,
		ErrorLog: slog.NewLogLogger(s.Logger.Handler(), slog.LevelDebug)}
	defer server.Close()
	defer context.AfterFunc(ctx, func() { _ = listener.Close() })()
	return server.Serve(listener)
}

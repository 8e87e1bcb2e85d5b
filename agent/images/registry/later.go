package registry

import (
	"context"
	"sync/atomic"
	"time"

	"rekindle/agent/assets"
	"rekindle/internal/sleep"
)

const (
	// lookWithin is how long a pull waits for news from the store. In an outage it delays every pull from a real registry; with
	// less, a slow store makes the first pull of a new image fail.
	lookWithin = 5 * time.Second
	// lookPause lies between two looks, so that many pulls share one request.
	lookPause = 100 * time.Millisecond
)

// later follows the publications that a node may not run yet: that of the add-ons, and the newest. It asks the store only for a pull.
type later struct {
	options assets.Options
	addons  func() string // an ID, or ""

	asked            chan chan struct{} // each is closed after the next look
	ofAddons, newest atomic.Pointer[assets.Store]
}

// stores returns the publications, any of which may be nil.
func (l *later) stores(ctx context.Context, fresh bool) []*assets.Store {
	if fresh || l.newest.Load() == nil {
		l.awaitLook(ctx)
	}
	return []*assets.Store{l.ofAddons.Load(), l.newest.Load()}
}

func (l *later) awaitLook(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, lookWithin)
	defer cancel()

	looked := make(chan struct{})
	select {
	case l.asked <- looked:
	case <-ctx.Done():
	}
	select {
	case <-looked:
	case <-ctx.Done():
	}
}

// run looks whenever it is asked to, until ctx ends.
func (l *later) run(ctx context.Context) {
	follower := assets.Follow(l.options)
	for {
		var waiting []chan struct{}
		select {
		case first := <-l.asked:
			waiting = append(waiting, first)
		case <-ctx.Done():
			return
		}
		for len(l.asked) > 0 {
			waiting = append(waiting, <-l.asked)
		}

		l.look(ctx, follower)
		for _, looked := range waiting {
			close(looked)
		}
		_ = sleep.For(ctx, lookPause) // the select above ends the loop
	}
}

// look keeps what it has if the store cannot be read. The roll-out reports why.
func (l *later) look(ctx context.Context, follower *assets.Follower) {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	if newest, err := follower.Current(ctx); err == nil {
		l.newest.Store(newest)
	}

	options, was := l.options, l.ofAddons.Load()
	options.Publication = l.addons()
	if options.Publication == "" || was != nil && was.Publication().ID == options.Publication {
		return
	}
	if opened, err := assets.Open(ctx, options); err == nil {
		l.ofAddons.Store(opened)
	}
}

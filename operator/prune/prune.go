package prune

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"rekindle/agent/assets"
	"rekindle/agent/store"
)

const (
	parallel     = 16 // requests at a time
	readTimeout  = 5 * time.Minute
	batchTimeout = store.LeaseDuration / 3
)

// Store is a store that can be published to. *store.S3 and *store.Dir implement it.
type Store interface {
	assets.Target
	store.Blobs
}

// Rehearse returns what Run would do. It writes nothing.
func Rehearse(ctx context.Context, from Store, keep Retention) (Plan, error) {
	ctx, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()

	c, err := read(ctx, from)
	if err != nil {
		return Plan{}, err
	}
	return c.plan(keep, time.Now()), nil
}

// Run prunes a store. The result lists the objects that it has removed, also after an error.
func Run(ctx context.Context, from Store, keep Retention) (done Plan, err error) {
	done, err = Rehearse(ctx, from, keep) // a store that is wrong, or has nothing to remove, gets no lock
	if err != nil || len(done.Remove) == 0 {
		return done, err
	}

	p := &pruner{Store: from, holder: "rekindle prune " + rand.Text()[:8]}
	p.lock = assets.PruneLock(from, p.holder)
	waiting, cancel := context.WithTimeout(ctx, assets.PruneWait)
	defer cancel()
	release, _, err := p.lock.Acquire(waiting)
	if err != nil {
		return Plan{}, err
	}
	defer func() { err = errors.Join(err, release(ctx)) }()

	plan, err := Rehearse(ctx, from, keep)
	if err != nil {
		return Plan{}, err
	}
	for batch := range slices.Chunk(plan.Remove, parallel) {
		err = p.remove(ctx, batch)
		if err != nil {
			break
		}
	}
	plan.Remove = append([]Removal{}, p.removed...)
	return plan, errors.Join(err, p.checkLosses(ctx))
}

// pruner removes objects under the lock.
type pruner struct {
	Store
	lock    *store.Lock
	holder  string
	removed []Removal
}

// remove removes a few objects at once, unless a publisher has come between.
func (p *pruner) remove(ctx context.Context, batch []Removal) error {
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	// An abandoned request could take effect after the lock is released.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), batchTimeout)
	defer cancel()

	needed, err := p.neededOf(ctx, batch)
	if err != nil {
		return err
	}
	state, err := p.lock.State(ctx)
	if err != nil {
		return err
	}
	if len(needed) > 0 || state.Holder != p.holder {
		return errors.New("somebody has published or pruned meanwhile: run the command again")
	}

	errs := make([]error, len(batch))
	var requests sync.WaitGroup
	for i, r := range batch {
		requests.Go(func() { errs[i] = p.Delete(ctx, r.Key) })
	}
	requests.Wait()

	for i, r := range batch {
		if errs[i] == nil {
			p.removed = append(p.removed, r)
		}
	}
	return cmp.Or(errs...)
}

// neededOf returns the newest publication's files that are among the removals.
func (p *pruner) neededOf(ctx context.Context, removals []Removal) ([]assets.Object, error) {
	newest, err := readNewest(ctx, p)
	return slices.DeleteFunc(newest.Objects, func(o assets.Object) bool {
		key := assets.ObjectKey(o.SHA256)
		return !slices.ContainsFunc(removals, func(r Removal) bool { return r.Key == key })
	}), err
}

// checkLosses fails if a publication that did not wait for the lock lacks a removed object.
func (p *pruner) checkLosses(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), batchTimeout)
	defer cancel()

	needed, err := p.neededOf(ctx, p.removed)
	var lost []string
	for _, o := range needed {
		if _, err := p.Stat(ctx, assets.ObjectKey(o.SHA256)); err != nil {
			lost = append(lost, o.Path)
		}
	}
	if len(lost) > 0 {
		return fmt.Errorf("a publication that was made meanwhile lacks %s: run `rekindle publish` again", strings.Join(lost, ", "))
	}
	return err
}

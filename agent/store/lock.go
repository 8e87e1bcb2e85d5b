package store

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"rekindle/internal/sleep"
)

// Lock timings. A waiter takes over a lease only after LeaseDuration; the holder considers it lost after half that time.
const (
	RenewInterval = 10 * time.Second // between renewals
	LeaseDuration = time.Minute      // a lease expires after this long without a renewal

	lockPoll           = 5 * time.Second  // between checks of another holder's lease, with jitter
	lockRetry          = time.Second      // after an error, with jitter
	lockRequestTimeout = 10 * time.Second // for one request to the store
	releaseTimeout     = 15 * time.Second // for releasing a lease, even if the caller's context has ended
)

// Lock is a cluster-wide lock, implemented as a lease record in the store.
//
// Clocks of different machines are never compared. The holder rewrites the record every RenewInterval. A waiter takes over once it has
// seen the same version for LeaseDuration, by its own monotonic clock. A fresh nonce per Acquire distinguishes a lost response from a
// lost race.
//
// The lock is advisory and provides no fencing: a holder that was paused for longer than LeaseDuration keeps running until it checks
// Acquire's lost channel. Anything that must never happen twice needs its own conditional write. The lock is not fair either: the first
// waiter to poll after a release gets it.
type Lock struct {
	// Observed tracks another holder's lease. Callers that wait for less than LeaseDuration must share one across attempts, or they would
	// never see a dead holder's lease expire. If nil, each Acquire starts over.
	Observed *ObservedLease
	// FailIfDenied ends Acquire at the first ErrDenied, for a caller that an operator waits for.
	FailIfDenied bool

	records     Records
	key, holder string
	log         *slog.Logger
}

// ObservedLease is the last seen version of a lease and the time it was first seen. The zero value is ready to use.
type ObservedLease struct {
	mu      sync.Mutex
	version Version
	since   time.Time
}

// unchangedFor records the lease's current version and returns the time since that version was first seen.
func (s *ObservedLease) unchangedFor(version Version) time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.version != version {
		s.version, s.since = version, time.Now()
	}
	return time.Since(s.since)
}

// NewLock returns the lock stored at key. holder names the instance, for anyone who reads the record.
func NewLock(records Records, key, holder string, logger *slog.Logger) *Lock {
	return &Lock{records: records, key: key, holder: cmp.Or(holder, "unnamed"), log: cmp.Or(logger, slog.New(slog.DiscardHandler))}
}

// lease is the lock's record. It is free if Holder is empty.
type lease struct {
	Holder string    `json:"holder"`
	Nonce  string    `json:"nonce"` // of the Acquire that wrote it
	Since  time.Time `json:"since"` // informational only
	Beat   int       `json:"beat"`  // incremented so that each renewal has a new version
}

// Acquire waits until this node holds the lease or ctx ends. Call release once to give the lease up: it waits for the store to confirm,
// works even if its context has ended, and never touches another holder's lease. lost is closed when another node has taken the lease, or
// may soon take it because renewals have failed for half of LeaseDuration.
//
// Acquire fails if the store is unavailable for LeaseDuration, since the holder is then unknown.
func (l *Lock) Acquire(ctx context.Context) (release func(context.Context) error, lost <-chan struct{}, err error) {
	h := &hold{Lock: l, lost: make(chan struct{}), lease: lease{Holder: l.holder, Nonce: rand.Text()}, observed: cmp.Or(l.Observed, new(ObservedLease))}
	if err := h.acquire(ctx); err != nil {
		return nil, nil, fmt.Errorf("lock %s: %w", l.key, err)
	}
	l.log.Info("acquired", "lock", l.key)
	renewCtx, stop := context.WithCancel(context.WithoutCancel(ctx))
	var renewer sync.WaitGroup
	renewer.Go(func() { h.renewLoop(renewCtx) })
	return func(ctx context.Context) error {
		stop()
		renewer.Wait()
		if err := h.release(ctx); err != nil {
			return fmt.Errorf("lock %s: release: %w (the lease expires in %s)", l.key, err, LeaseDuration)
		}
		return nil
	}, h.lost, nil
}

// LockState is a lock at one moment. Two states are equal only if nobody has taken the lock between them.
type LockState struct {
	Holder  string // "" if it is free
	Version Version
}

// State reads the lock with one request.
func (l *Lock) State(ctx context.Context) (LockState, error) {
	current, version, err := l.get(ctx)
	return LockState{Holder: current.Holder, Version: version}, err
}

// hold is the state of one Acquire. Its fields are owned by acquire, then renewLoop, then release.
type hold struct {
	*Lock
	lease     lease
	version   Version        // of the record, as this node last wrote or read it
	renewedAt time.Time      // start of the last successful renewal
	observed  *ObservedLease // another holder's lease
	uncertain bool           // a write returned an error but may have succeeded
	lost      chan struct{}
}

var (
	errHeld  = errors.New("held by")
	errTaken = errors.New("taken by")
)

func (h *hold) acquire(ctx context.Context) error {
	lastResponse := time.Now()
	var previous error
	for {
		err := h.attempt(ctx)
		if ctx.Err() != nil && errors.Is(err, ctx.Err()) && previous != nil {
			err = previous // the wait ended during this request, which therefore says nothing about the lock
		}
		previous = err

		pause := lockRetry
		switch {
		case err == nil:
			return nil
		case h.FailIfDenied && errors.Is(err, ErrDenied):
			return err
		case errors.Is(err, errHeld):
			lastResponse, pause = time.Now(), lockPoll
		case errors.Is(err, ErrConflict):
			lastResponse = time.Now()
		case time.Since(lastResponse) >= LeaseDuration:
			h.abandon(ctx)
			return fmt.Errorf("the store could not be used for %s: %w", LeaseDuration, err)
		}
		if cause := sleep.About(ctx, pause); cause != nil {
			h.abandon(ctx)
			if !errors.Is(err, cause) {
				err = fmt.Errorf("%w: %w", err, cause)
			}
			return err
		}
	}
}

// attempt takes the lease if it is free or has not been renewed for LeaseDuration.
func (h *hold) attempt(ctx context.Context) error {
	current, version, err := h.get(ctx)
	switch {
	case err != nil:
		return err
	case current.Holder == "", current.Nonce == h.lease.Nonce: // ours: the response to a Put was lost
	case h.observed.unchangedFor(version) < LeaseDuration:
		return fmt.Errorf("%w %s since %s", errHeld, current.Holder, current.Since.Format(time.RFC3339))
	default:
		h.log.Warn("taking over: the holder stopped renewing the lease", "lock", h.key, "holder", current.Holder, "since", current.Since)
	}
	h.lease.Since = time.Now().UTC()
	return h.put(ctx, version)
}

// renewLoop renews the lease until ctx ends or the lease is lost.
func (h *hold) renewLoop(ctx context.Context) {
	pause := RenewInterval
	for {
		until := h.renewedAt.Add(LeaseDuration / 2)
		select {
		case <-time.After(min(pause, time.Until(until))):
		case <-ctx.Done():
			return
		}
		renewCtx, cancel := context.WithDeadline(ctx, until)
		err := h.renew(renewCtx)
		cancel()
		switch {
		case err == nil:
			pause = RenewInterval
			continue
		case ctx.Err() != nil:
			return
		case errors.Is(err, errTaken) || !time.Now().Before(until):
			h.log.Warn("lease lost: another node may take it or already has", "lock", h.key, "error", err)
			close(h.lost)
			return
		}
		h.log.Info("lease renewal failed, retrying", "lock", h.key, "error", err)
		pause = sleep.Jitter(lockRetry)
	}
}

// renew renews the lease once. After an error the lease may still be ours, at either the previous version or, if only the response was
// lost, the new one.
func (h *hold) renew(ctx context.Context) error {
	err := h.put(ctx, h.version)
	if err == nil {
		return nil
	}
	current, version, getErr := h.get(ctx)
	switch {
	case getErr != nil:
		return fmt.Errorf("%w; %w", err, getErr)
	case current.Nonce != h.lease.Nonce:
		return fmt.Errorf("%w %q", errTaken, current.Holder)
	}
	h.version = version
	return err
}

// release marks the lease as free if it is still ours. Records have no conditional delete, and an unconditional one could remove the next
// holder's lease.
func (h *hold) release(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), releaseTimeout)
	defer cancel()
	for {
		current, version, err := h.get(ctx)
		switch {
		case err != nil:
		case current.Nonce != h.lease.Nonce:
			h.log.Info("nothing to release: the lease has another holder", "lock", h.key, "holder", current.Holder)
			return nil
		case current.Holder == "":
			return nil
		default:
			h.lease.Holder = ""
			if err = h.put(ctx, version); err == nil {
				h.log.Info("released", "lock", h.key)
				return nil
			}
		}
		if sleep.About(ctx, lockRetry) != nil {
			return err
		}
	}
}

// abandon releases the lease if a write that returned an error may have acquired it.
func (h *hold) abandon(ctx context.Context) {
	if !h.uncertain {
		return
	}
	if err := h.release(ctx); err != nil {
		h.log.Info("an unused lease may remain until it expires", "lock", h.key, "for", LeaseDuration, "error", err)
	}
}

// get reads the record. An unparsable record is treated as an unknown holder's lease, and expires like any other.
func (l *Lock) get(ctx context.Context) (lease, Version, error) {
	ctx, cancel := context.WithTimeout(ctx, lockRequestTimeout)
	defer cancel()
	data, version, err := l.records.Get(ctx, l.key)
	if errors.Is(err, ErrAbsent) {
		return lease{}, "", nil
	}
	if err != nil {
		return lease{}, "", err
	}
	var current lease
	if err := json.Unmarshal(data, &current); err != nil || current.Nonce == "" {
		return lease{Holder: "an unknown holder", Nonce: "unknown"}, version, nil
	}
	return current, version, nil
}

// put replaces version was with our lease. Each attempt writes different content, so no two have the same version.
func (h *hold) put(ctx context.Context, was Version) error {
	ctx, cancel := context.WithTimeout(ctx, lockRequestTimeout)
	defer cancel()
	h.lease.Beat++
	data, err := json.Marshal(h.lease)
	if err != nil {
		return err
	}
	start := time.Now()
	version, err := h.records.Put(ctx, h.key, data, was)
	if err != nil {
		h.uncertain = h.uncertain || !errors.Is(err, ErrConflict)
		return err
	}
	h.version, h.renewedAt = version, start
	return nil
}

// Package admin shows operators a cluster's roll-outs and publications. It needs only the store, and writes nothing.
package admin

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"rekindle/agent/assets"
	"rekindle/agent/rollout/record"
	"rekindle/agent/store"
	"rekindle/agent/versions"
)

// ErrEmpty means that a store has neither a manifest nor a roll-out record.
var ErrEmpty = errors.New("no manifest and no roll-out record")

// State is what a store holds about roll-outs at one moment.
type State struct {
	Store   assets.Target
	Newest  assets.Entry  // zero if the store has no manifest
	Record  record.Record // empty if it is absent or damaged
	Damaged error         // of the record
}

// Read reads the newest manifest and the roll-out record.
func Read(ctx context.Context, from assets.Target) (State, error) {
	newest, err := assets.ReadEntry(ctx, from, "")
	if err != nil && !errors.Is(err, store.ErrAbsent) {
		return State{}, err
	}

	s := State{Store: from, Newest: newest}
	s.Record, err = record.Read(ctx, from)
	switch {
	case errors.Is(err, versions.ErrDamaged):
		s.Damaged = err
	case err != nil && !errors.Is(err, store.ErrNoStore):
		return State{}, err
	case newest.ID == "" && s.Record.Version == 0:
		return State{}, fmt.Errorf("%s: %w; check the store's name, or run `rekindle publish`", from, ErrEmpty)
	}
	return s, nil
}

// seen reports whether the record's roles describe the newest publication.
func (s State) seen() bool { return s.Newest.ID == s.Record.Candidate().ID }

// putBack reports whether the store's manifest is older than the candidate. The servers ignore such a manifest.
func (s State) putBack() bool { return s.Newest.Before(s.Record.Candidate()) }

// Failed reports whether the newest publication is refused, unusable or ignored, so that nodes need a new one to try again.
func (s State) Failed() bool {
	for _, role := range s.Record.Roles {
		if s.seen() && role.State == record.Unusable {
			return true
		}
	}
	return s.putBack() || len(s.Record.Refusals(s.Newest.Short())) > 0
}

// Serves reports whether the newest publication has the same files as e, and the servers do not ignore it.
func (s State) Serves(e assets.Entry) bool {
	return s.Newest.ID != "" && !s.putBack() && len(changedPaths(s.Newest, e)) == 0
}

// position returns the place of a publication in the record, or -1. id is short or full.
func (s State) position(id string) int {
	return slices.IndexFunc(s.Record.Publications, func(p record.Listed) bool { return p.ID == id || p.Short() == id })
}

// HighestSerial returns the serial that a new publication must exceed for the servers to take it.
func HighestSerial(r record.Record) (serial int) {
	for _, p := range r.Publications {
		serial = max(serial, p.Serial)
	}
	return serial
}

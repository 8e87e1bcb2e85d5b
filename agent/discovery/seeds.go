package discovery

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"rekindle/agent/status/progress"
	"rekindle/agent/store"
	"rekindle/agent/store/storekey"
)

// Seeds returns the masters that announced themselves, newest first. A missing record counts as empty. An unreadable or invalid record
// is an error, which implies nothing about the masters.
func Seeds(ctx context.Context, records store.Records) ([]Seed, error) {
	data, _, err := records.Get(ctx, storekey.Seeds)
	if errors.Is(err, store.ErrAbsent) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	return parse(data)
}

// Announce records that self is alive now; Announced need not be set. It skips the write if an equal seed is less than an hour old, so it
// may be called at every resync.
//
// An invalid record is replaced, because seeds are hints and every master announces itself again. Announce drops seeds older than 30 days,
// and other instances' seeds with one of self's addresses, which EC2 has evidently reassigned.
func Announce(ctx context.Context, records store.Records, self Seed) error {
	if err := self.check(); err != nil {
		return fmt.Errorf("announce: %w", err)
	}
	return update(ctx, records, "announce", func(seeds []Seed) []Seed {
		self.Announced = time.Now().UTC().Truncate(time.Second)
		return withSeed(seeds, self)
	})
}

// Withdraw removes the seeds of terminated instances. A missing seed or an invalid record is not an error.
func Withdraw(ctx context.Context, records store.Records, instances ...string) error {
	gone := func(s Seed) bool { return slices.Contains(instances, s.Instance) }
	return update(ctx, records, "withdraw", func(seeds []Seed) []Seed {
		if !slices.ContainsFunc(seeds, gone) {
			return nil
		}
		return slices.DeleteFunc(seeds, gone)
	})
}

// withSeed returns the seeds updated with self, or nil if the record is up to date.
func withSeed(seeds []Seed, self Seed) []Seed {
	rest := slices.DeleteFunc(slices.Clone(seeds), func(s Seed) bool { return s.Instance == self.Instance || s.sharesAddress(self) })
	if i := slices.IndexFunc(seeds, func(s Seed) bool { return s.same(self) }); i >= 0 && len(rest) == len(seeds)-1 {
		// Use the absolute difference: a clock that jumped backwards must not block renewal for years.
		if self.Announced.Sub(seeds[i].Announced).Abs() < renewAge {
			return nil
		}
	}
	for i := range rest {
		if rest[i].Announced.After(self.Announced) {
			rest[i].Announced = self.Announced // written by a clock that is ahead: let it age from now
		}
	}
	rest = slices.DeleteFunc(rest, func(s Seed) bool { return self.Announced.Sub(s.Announced) > maxAge })
	return normalize(append([]Seed{self}, rest...))
}

// same reports whether two seeds are equal, ignoring Announced.
func (s Seed) same(o Seed) bool {
	return s.Instance == o.Instance && s.JoinPort == o.JoinPort && s.Signs == o.Signs && slices.Equal(s.Addresses, o.Addresses)
}

// sharesAddress reports whether two seeds have an address in common.
func (s Seed) sharesAddress(o Seed) bool {
	return slices.ContainsFunc(s.Addresses, func(a netip.Addr) bool { return slices.Contains(o.Addresses, a) })
}

// update replaces the record with the result of edit. A nil result leaves it unchanged.
func update(ctx context.Context, records store.Records, verb string, edit func([]Seed) []Seed) error {
	defer progress.Waiting(ctx, "discovery: "+verb, "the store to take "+storekey.Seeds)()
	err := store.Change(ctx, records, storekey.Seeds, func(data []byte) ([]byte, error) {
		seeds, err := parse(data)
		if err != nil {
			seeds = nil // treat a missing or invalid record as empty
		}
		wanted := edit(seeds)
		if wanted == nil {
			return nil, nil
		}
		return encode(wanted)
	})
	if err != nil {
		return fmt.Errorf("%s: %w", verb, err)
	}
	return nil
}

package gossip

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/netip"
	"slices"
	"time"

	"rekindle/agent/node/peer"
	"rekindle/internal/sleep"
)

// memberlist forgets a dead node after about a minute and never contacts it again, so a longer partition would be permanent. reconnectLoop
// therefore searches for missing peers. Shorter intervals and larger rounds heal a partition sooner, but send more connection attempts
// to nodes that are gone for good.
const (
	healInterval   = 30 * time.Second // between rounds, with 50% jitter
	aloneInterval  = 3 * time.Second  // between the first rounds of a node without peers; doubles up to healInterval
	rejoinInterval = 2 * time.Second  // after a round in which a missing peer answered: the others may, too
	seedsInterval  = 5 * time.Minute  // between seed lookups on a node that has peers

	maxSearchers       = 64 // nodes that search for missing peers per round; in a larger cluster they are chosen randomly
	deadPeersPerRound  = 3  // missing peers that a node looks for in a round
	savedPeersPerRound = 12 // peers on disk that a node tries in a round while it is alone
	maxConcurrentJoins = 16 // seeds that are joined concurrently
)

// reconnectLoop periodically joins missing peers and saves the known peers to disk.
func (g *Gossip) reconnectLoop(ctx context.Context) {
	lastSeeds, roundsAlone := time.Time{}, 0
	for {
		living := g.members.living()
		alone := len(living) == 0
		var targets []Seed
		if alone || rand.IntN(len(living)+1) < maxSearchers {
			targets = g.missing(alone)
			if g.seeds != nil && (alone || time.Since(lastSeeds) > seedsInterval) {
				targets = append(targets, g.seeds(ctx)...)
				lastSeeds = time.Now()
			}
		}
		n, err := g.Join(ctx, slices.DeleteFunc(targets, func(s Seed) bool { return living[s.At] }))
		if err != nil {
			g.log.Debug("gossip: join failed", "err", err)
		}
		g.save()
		wait := healInterval
		switch {
		case n > 0:
			wait, roundsAlone = rejoinInterval, 0
		case alone:
			wait = sleep.Backoff(roundsAlone, aloneInterval, healInterval)
			roundsAlone++
		}
		select {
		case <-ctx.Done():
			g.save()
			return
		case <-time.After(sleep.Spread(wait)):
		}
	}
}

// pushPullLoop syncs the full state with a random member to repair lost updates. It runs soon after startup, because a join storm
// overwhelms gossip. After that it costs each node about 1,400 B/s at any cluster size: a member's state is about 190 bytes, its grant
// 150, and both are transferred four times per interval.
func (g *Gossip) pushPullLoop(ctx context.Context) {
	for n := 0; ; n++ {
		interval := max(minPushPullInterval, time.Duration(g.NumLive())*time.Second)
		if n < len(firstPushPulls) {
			interval = firstPushPulls[n]
		}
		wait := sleep.Spread(interval)
		if n == len(firstPushPulls) {
			wait = rand.N(interval) // so that nodes that started together do not exchange in waves
		}
		select {
		case <-ctx.Done():
			return
		case <-time.After(wait):
		}
		living := slices.Collect(maps.Keys(g.members.living()))
		if len(living) == 0 {
			continue
		}
		if _, err := g.Join(ctx, []Seed{{At: living[rand.IntN(len(living))]}}); err != nil {
			g.log.Debug("gossip: exchange", "err", err)
		}
	}
}

// minPushPullInterval is the minimum interval between full state syncs. It applies to clusters of a few nodes.
const minPushPullInterval = 5 * time.Second

// firstPushPulls are the initial intervals of pushPullLoop.
var firstPushPulls = []time.Duration{3 * time.Second, 10 * time.Second}

// missing returns a sample of the dead peers and of the saved peers that have not answered yet.
func (g *Gossip) missing(alone bool) []Seed {
	picked := g.members.missing()
	picked = picked[:min(len(picked), deadPeersPerRound)]
	g.mu.Lock()
	defer g.mu.Unlock()
	n := 1
	if alone {
		n = savedPeersPerRound
	}
	for at := range g.disk { // in random order
		if n--; n < 0 {
			break
		}
		picked = append(picked, Seed{At: at, Through: "disk"})
	}
	return picked
}

// Join exchanges membership with the seeds and returns how many answered. If none did, the error explains why. Join skips this node's
// own address, and does nothing without seeds.
func (g *Gossip) Join(ctx context.Context, seeds []Seed) (answered int, err error) {
	g.life.RLock()
	defer g.life.RUnlock()
	if g.closed {
		return 0, errClosed
	}
	tried := map[netip.AddrPort]bool{g.at: true}
	results := make(chan error, len(seeds))
	slots := make(chan struct{}, maxConcurrentJoins)
	attempts := 0
	for _, s := range seeds {
		if tried[s.At] || !s.At.IsValid() {
			continue
		}
		tried[s.At] = true
		attempts++
		g.joining.Go(func() {
			select {
			case slots <- struct{}{}:
				results <- g.join(s)
				<-slots
			case <-ctx.Done():
				results <- context.Cause(ctx)
			}
		})
	}
	return collectJoins(ctx, attempts, results)
}

func collectJoins(ctx context.Context, attempts int, results <-chan error) (answered int, err error) {
	var failed []error
	for range attempts {
		select {
		case err := <-results:
			if err == nil {
				answered++
			} else {
				failed = append(failed, err)
			}
		case <-ctx.Done():
			return answered, fmt.Errorf("gossip: join: %w", context.Cause(ctx))
		}
	}
	if answered > 0 || attempts == 0 {
		return answered, nil
	}
	return 0, fmt.Errorf("gossip: join: no seed answered: %w", errors.Join(failed...))
}

func (g *Gossip) join(s Seed) error {
	_, err := g.list.Join([]string{s.At.String()})
	if s.Through == "" { // an exchange with a known member, not a discovery
		return err
	}
	g.counts.joined(s.Through, err == nil)
	if err != nil {
		return fmt.Errorf("%s: %w", s, err)
	}
	g.members.answered(s)
	g.mu.Lock()
	delete(g.disk, s.At)
	g.mu.Unlock()
	return nil
}

// living returns the addresses of the other live members.
func (m *members) living() map[netip.AddrPort]bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	living := map[netip.AddrPort]bool{}
	for _, mem := range m.all {
		if mem.living() && mem.peer.Instance != m.self {
			living[mem.at] = true
		}
	}
	return living
}

// missing returns the peers that died without leaving: the most recent first, then the rest in random order.
func (m *members) missing() []Seed {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.forget()
	var gone []*member
	for _, mem := range m.all {
		if mem.state == peer.Dead {
			gone = append(gone, mem)
		}
	}
	newestFirst(gone)
	if len(gone) > 1 {
		rest := gone[1:]
		rand.Shuffle(len(rest), func(i, j int) { rest[i], rest[j] = rest[j], rest[i] })
	}
	var seeds []Seed
	for _, mem := range gone {
		seeds = append(seeds, Seed{At: mem.at, Through: "gossip"})
	}
	return seeds
}

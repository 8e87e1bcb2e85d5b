package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"runtime"
	"runtime/debug"
	"slices"
	"sync/atomic"
	"syscall"
	"time"

	"rekindle/agent/discovery/gossip"
	"rekindle/agent/node/peer"
	"rekindle/test/bench"
)

const (
	stormWindow = time.Second // all nodes in a storm start within this window
	limit       = 10 * time.Minute
)

// sample holds the measurements of one cluster. Slices are sorted and have one value per node.
type sample struct {
	nodes     int
	stormy    bool // start with a join storm
	stormOnly bool // stop after the storm
	verbose   bool

	stormMasters, stormAll []time.Duration // from a node's start until it knows all masters, and all nodes
	newMaster              []time.Duration // from a new master's start until a node knows it
	dead                   []time.Duration // from killing a master until a node sees it as dead
	rebuilt                []time.Duration // from replacing a master until a node sees both changes
	stormBytes             float64         // per node, in the storm's first minute
	idleBytes              float64         // per node per second
	idleCPU                float64         // per node, in percent of one CPU
	memory                 float64         // bytes per node
}

// measure runs all phases of the benchmark on one cluster.
func (s *sample) measure(idle time.Duration) (err error) {
	ctx := context.Background()
	debug.SetGCPercent(400) // trade memory for speed; usage is measured after a GC
	debug.SetMemoryLimit(machine() * 9 / 10)
	before := memory()
	c := newNodes()
	defer func() { err = errors.Join(err, c.stop()) }()
	for range masters {
		if _, err := c.start(ctx, true); err != nil {
			return err
		}
	}
	time.Sleep(time.Second)
	form := s.calm
	if s.stormy {
		form = s.storm
	}
	if err := form(ctx, c); err != nil || s.stormOnly {
		return err
	}
	if err := quiet(c, !s.stormy); err != nil {
		return err
	}
	s.memory = float64(memory()-before) / float64(len(c.all))
	s.tell("together")

	sent, worked := c.bytes(), cpu()
	time.Sleep(idle)
	share := float64(len(c.all)) * idle.Seconds()
	s.idleBytes = float64(c.bytes()-sent) / share
	s.idleCPU = 100 * (cpu() - worked).Seconds() / share
	s.tell("idle measured")

	began := time.Now()
	added, err := c.start(ctx, true)
	if err != nil {
		return err
	}
	s.newMaster, err = s.until(ctx, c, began, func(n *node) bool { return n.state(added.name) == peer.Alive })
	if err != nil {
		return fmt.Errorf("new master: %w", err)
	}
	s.tell("new master known")

	began = time.Now()
	if err := c.kill(added); err != nil {
		return err
	}
	s.dead, err = s.until(ctx, c, began, func(n *node) bool { return n.state(added.name) == peer.Dead })
	if err != nil {
		return fmt.Errorf("killed master: %w", err)
	}
	s.tell("killed master gone")

	began = time.Now()
	lost := c.all[1]
	if err := c.kill(lost); err != nil {
		return err
	}
	if added, err = c.start(ctx, true); err != nil {
		return err
	}
	s.rebuilt, err = s.until(ctx, c, began, func(n *node) bool {
		return n.state(added.name) == peer.Alive && n.state(lost.name) == peer.Dead
	})
	if err != nil {
		return fmt.Errorf("rebuilt master: %w", err)
	}
	s.tell("rebuilt master known")
	return nil
}

// machine returns the host's total memory in bytes.
func machine() int64 {
	var info syscall.Sysinfo_t
	if err := syscall.Sysinfo(&info); err != nil {
		return 12 << 30
	}
	return int64(info.Totalram) * int64(info.Unit)
}

// storm starts all but the masters within stormWindow.
func (s *sample) storm(ctx context.Context, c *nodes) error {
	began := time.Now()
	starts := make([]time.Duration, s.nodes-masters)
	for i := range starts {
		starts[i] = rand.N(stormWindow)
	}
	slices.Sort(starts)
	for _, at := range starts {
		time.Sleep(at - time.Since(began))
		if _, err := c.start(ctx, false); err != nil {
			return err
		}
	}
	// Polling 3,000 nodes costs as much as running them, so poll larger clusters less often.
	every := 100 * time.Millisecond * time.Duration(1+s.nodes/250)
	unaware, partial := slices.Clone(c.all), slices.Clone(c.all)
	for told := began; len(unaware)+len(partial) > 0; {
		if ctx.Err() != nil || time.Since(began) > limit {
			return fmt.Errorf("join storm: after %v %d nodes miss masters, %d miss nodes", limit, len(unaware), len(partial))
		}
		time.Sleep(every)
		unaware = slices.DeleteFunc(unaware, func(n *node) bool {
			return reached(&s.stormMasters, n, n.masters() == masters)
		})
		partial = slices.DeleteFunc(partial, func(n *node) bool {
			return reached(&s.stormAll, n, n.NumLive() == s.nodes)
		})
		if time.Since(told) > 10*time.Second {
			told = time.Now()
			s.say(fmt.Sprintf("%.0f s into the storm, %d miss masters and %d nodes", time.Since(began).Seconds(), len(unaware), len(partial)))
		}
	}
	time.Sleep(time.Minute - time.Since(began))
	s.stormBytes = float64(c.bytes()) / float64(len(c.all))
	slices.Sort(s.stormMasters)
	slices.Sort(s.stormAll)
	return nil
}

// calm forms the cluster without a storm. Nodes join the first master one by one, then again once it knows them all. Broadcasts are
// dropped meanwhile, or each node would still hear about every other node a dozen times.
func (s *sample) calm(ctx context.Context, c *nodes) error {
	first := []gossip.Seed{{At: address(1), Through: "static"}}
	c.network.Lose(news)
	c.seeds = nil
	for range s.nodes - masters {
		n, err := c.start(ctx, false)
		if err != nil {
			return err
		}
		if _, err := n.Join(ctx, first); err != nil {
			return err
		}
	}
	c.seeds = seeds
	time.Sleep(time.Second) // the master replies to a join before it merges the joiner's state
	for _, n := range c.all[1:] {
		if _, err := n.Join(ctx, first); err != nil {
			return err
		}
		if n.NumLive() != s.nodes {
			return fmt.Errorf("%s knows %d nodes, not %d", n.name, n.NumLive(), s.nodes)
		}
	}
	return nil
}

// news reports whether a packet carries broadcasts. Probes and acks are shorter.
func news(data []byte) bool { return len(data) > 320 }

// quiet waits until no node has broadcasts left to send. If lost is set, they are dropped meanwhile.
func quiet(c *nodes, lost bool) error {
	defer c.network.Lose(nil)
	for began := time.Now(); time.Since(began) < time.Hour; {
		var heard atomic.Uint64
		c.network.Lose(func(data []byte) bool {
			if !news(data) {
				return false
			}
			heard.Add(1)
			return lost
		})
		time.Sleep(10 * time.Second)
		if heard.Load() == 0 {
			return nil
		}
	}
	return errors.New("after an hour there still is news")
}

// reached records the time since n started if there is true. It returns there.
func reached(to *[]time.Duration, n *node, there bool) bool {
	if there {
		*to = append(*to, time.Since(n.began))
	}
	return there
}

// until waits for a condition to hold on every node, rechecking on each membership change. It returns how long each node took.
func (s *sample) until(ctx context.Context, c *nodes, began time.Time, is func(*node) bool) ([]time.Duration, error) {
	took := make(chan time.Duration, len(c.all))
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	for _, n := range c.all {
		go func() {
			for !is(n) {
				select {
				case <-n.Changed():
				case <-ctx.Done():
					took <- limit
					return
				}
			}
			took <- time.Since(began)
		}()
	}
	var all []time.Duration
	for range c.all {
		all = append(all, <-took)
	}
	slices.Sort(all)
	if all[len(all)-1] >= limit {
		return nil, fmt.Errorf("not everywhere after %v", limit)
	}
	return all, nil
}

// memory returns the heap and stack bytes in use after a GC.
func memory() uint64 {
	runtime.GC()
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return m.HeapAlloc + m.StackInuse
}

// cpu returns the CPU time this process has used.
func cpu() time.Duration {
	used, _ := bench.CPU(os.Getpid()) //nolint:errcheck // nothing of this process is hidden from it
	return used
}

// say logs progress in verbose mode.
func (s *sample) say(what string) {
	if s.verbose {
		fmt.Fprintf(os.Stderr, "%d nodes: %s, after %v of CPU\n", s.nodes, what, cpu().Round(time.Second))
	}
}

// tell is like say, but also prints the results so far.
func (s *sample) tell(what string) {
	s.say(what)
	if s.verbose {
		report(os.Stderr, s)
	}
}

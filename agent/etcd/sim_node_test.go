package etcd

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"rekindle/agent/plan"
	"rekindle/agent/status/reasons"
)

const (
	simCluster = "main"
	simStore   = "s3://original"
	etcdLimit  = 30 * time.Minute // config's default
	reapEvery  = time.Minute
	saveEvery  = 45 * time.Second
)

// startAgent starts the agent's process, as systemd does.
func (n *node) startAgent() {
	w := n.w
	if n.agent != nil || !n.up || w.ctx.Err() != nil {
		return
	}
	a := n.newAgent()
	w.wg.Go(func() {
		defer a.cancel()
		a.run()
	})
}

func (n *node) newAgent() *agent {
	w := n.w
	a := &agent{w: w, n: n, rng: rand.New(rand.NewPCG(w.seed, uint64(len(n.name))<<32|uint64(n.boots)<<16|number(n.name))), wake: make(chan string, 1)}
	if n.boots < len(n.crashes) {
		a.crash = n.crashes[n.boots]
	}
	n.boots++
	a.ctx, a.cancel = context.WithCancel(w.ctx)
	a.member = plan.Etcd{
		Name: simCluster, Member: n.name, DataDir: "/var/lib/etcd", Domain: "etcd.test", Address: n.address,
		Scheme: "https", ClientPort: 2379, PeerPort: 2380, Unit: "etcd-main.service", Base: map[string]any{"quota-backend-bytes": 8},
	}
	n.agent = a
	n.told = append(n.told, a)
	return a
}

// keep creates a new Reconciler, as every boot attempt does. The attempts share InstanceStates. Otherwise a missing instance would never
// accumulate six minutes of "not found".
func (a *agent) keep() {
	if a.word == nil {
		a.word = &InstanceStates{Self: a.n.name, Describe: a.describe}
	}
	a.reconciler = &Reconciler{
		Records: way{a}, Disk: disk{a}, Reports: memo{a}, Instance: a.n.name, Logger: silentLogger, random: a.random, Store: simStore,
		Query: Queries{Trace: a.trace, Backups: a.list, Instances: a.word.Query, Dial: a.dial, Written: a.written},
		Path:  func(path string) (string, error) { return path, nil },
		Halt:  a.haltEtcd, Hosts: a.setHosts, HasLeader: a.leads, WaitHealthy: a.well, Observe: a.observe,
	}

	if a.n.w.seed%3 == 2 { // its node takes a while to work, and it may then stand by for longer than a change may be stuck
		began, standsBy := time.Now(), time.Duration(number(a.n.name)%2)*(stuckAfter+time.Minute)
		a.reconciler.Promotion = func(context.Context, plan.Etcd, Member) Promotion {
			switch since := time.Since(began); {
			case since < time.Minute:
				return Unproved
			case since < standsBy:
				return StandBy
			}
			return PromoteNow
		}
	}
}

func number(name string) (h uint64) {
	for _, c := range name {
		h = h*31 + uint64(c)
	}
	return h & 0xffff
}

// run simulates the agent's boot and main loop, following agent/boot.go and member/members.go.
func (a *agent) run() {
	a.keep()
	for pause := 2 * time.Second; a.sync() != nil; pause = min(2*pause, time.Minute) {
		if a.sleep(a.ctx, pause/2+a.random(pause)) != nil {
			return
		}
		a.keep()
	}
	a.w.wg.Go(func() {
		a.reconciler.Watch(a.ctx, a.member, 5*time.Second, func(why string) {
			select {
			case a.wake <- why:
			default:
			}
		})
	})
	a.w.wg.Go(a.care)
	// Stagger goroutines that start at the same instant, so that they draw random numbers in a deterministic order.
	if a.sleep(a.ctx, 421*time.Microsecond) != nil {
		return
	}
	for {
		select {
		case <-a.wake:
			if a.sleep(a.ctx, 137*time.Microsecond) != nil { // run after the sender, for determinism
				return
			}
		case <-time.After(10*time.Minute + a.random(time.Minute)):
		case <-a.ctx.Done():
			return
		}
		for pause := 2 * time.Second; a.sync() != nil; pause = min(2*pause, time.Minute) {
			if a.sleep(a.ctx, pause/2+a.random(pause)) != nil {
				return
			}
		}
	}
}

// sync prepares the member, writes its configuration, starts it and confirms it. It applies again if Confirm reports a change.
func (a *agent) sync() error {
	ctx, cancel := context.WithTimeout(a.ctx, etcdLimit)
	defer cancel()
	err := a.apply(ctx)
	if err != nil {
		return err
	}
	changed, err := a.reconciler.Confirm(ctx, a.member)
	if err == nil && changed {
		err = a.apply(ctx)
	}
	if err == nil {
		a.w.mu.Lock()
		a.settled = a.ops
		a.w.mu.Unlock()
	}
	return err
}

func (a *agent) apply(ctx context.Context) error {
	config, err := a.reconciler.Prepare(ctx, a.member)
	stopped := ""
	if reason, hint := reasons.Of(err); err != nil && reason == reasons.EtcdBlocked && ctx.Err() == nil {
		stopped = fmt.Sprintf("%v (%s)", err, hint)
	}
	a.w.mu.Lock()
	if !a.dead {
		a.n.stopped = stopped
	}
	a.w.mu.Unlock()
	if err != nil {
		return err
	}
	bounce := false
	if err := a.op(ctx, "write etcd's configuration", func() error {
		bounce = lastingPart(a.n.config) != lastingPart(config)
		a.n.config = config
		return nil
	}); err != nil {
		return err
	}
	return a.op(ctx, "start etcd", func() error {
		if a.n.etcd && bounce {
			a.w.stats["restarts by configuration"]++
			a.n.stopEtcd("its configuration changed")
		}
		a.n.wanted = true
		a.n.startEtcd()
		return nil
	})
}

// lastingPart returns the part of the configuration that requires an etcd restart when it changes.
func lastingPart(config []byte) string {
	return strings.Join(slices.DeleteFunc(strings.Split(string(config), "\n"), func(line string) bool {
		return strings.HasPrefix(line, "initial-cluster")
	}), "\n")
}

// care simulates the leader's maintenance. It reconciles the record with etcd's members and takes backups.
func (a *agent) care() {
	if a.sleep(a.ctx, 211*time.Microsecond) != nil {
		return
	}
	reap, save := time.Now().Add(reapEvery), time.Now().Add(saveEvery)
	for a.sleep(a.ctx, 2*time.Second+a.random(time.Second)) == nil {
		leads := false
		a.w.mu.Lock()
		if a.n.etcd {
			leads = a.w.leaderOf(a.n.volume.data.cell) == a.n
		}
		a.w.mu.Unlock()
		if !leads {
			continue
		}
		if time.Now().After(reap) {
			reap = time.Now().Add(reapEvery)
			a.reap()
		}
		if time.Now().After(save) {
			save = time.Now().Add(saveEvery)
			a.save()
		}
	}
}

func (a *agent) reap() {
	record, err := a.reconciler.Lineage(a.ctx, simCluster)
	if err != nil || record == nil || record.State != Running {
		return
	}
	all := &contact{agent: a}
	for _, m := range record.Members {
		all.endpoints = append(all.endpoints, endpointOf(m))
	}
	did, err := a.reconciler.Reap(a.ctx, a.member, all)
	if did != "" || err != nil {
		a.w.mu.Lock()
		a.w.tell(a.n.name, "reaps: %s %v", did, err)
		a.w.mu.Unlock()
	}
}

// save takes a snapshot. After a delay it completes the backup, unless the lineage has moved on.
func (a *agent) save() {
	var holds contents
	var generation int
	if a.op(a.ctx, "snapshot", func() error {
		if !a.n.etcd || a.w.leaderOf(a.n.volume.data.cell) != a.n {
			return errSlow
		}
		data := a.n.volume.data
		generation, holds = data.cell.generation, data.upTo(data.cell.committed)
		return nil
	}) != nil || a.sleep(a.ctx, time.Second+a.random(20*time.Second)) != nil {
		return
	}
	record, err := a.reconciler.Lineage(a.ctx, simCluster)
	if err != nil || record == nil || record.Generation != generation || record.State != Running {
		return
	}
	_ = a.op(a.ctx, "manifest", func() error {
		if a.down() || a.chance(a.w.faults.store) {
			return errFault
		}
		a.w.save(generation, holds, a.chance(a.w.faults.store/2))
		return nil
	})
}

func (a *agent) haltEtcd(ctx context.Context, _ plan.Etcd) error {
	return a.op(ctx, "stop etcd", func() error {
		a.n.wanted = false
		a.n.stopEtcd("the agent stops it")
		return nil
	})
}

func (a *agent) setHosts(ctx context.Context, _ plan.Etcd, lines []byte) error {
	a.w.mu.Lock()
	same := a.n.hosts == string(lines)
	a.w.mu.Unlock()
	if same {
		return nil
	}
	return a.op(ctx, "hosts", func() error { a.n.hosts = string(lines); return nil })
}

func (a *agent) leads(context.Context, plan.Etcd) bool {
	a.w.mu.Lock()
	defer a.w.mu.Unlock()
	return !a.n.etcd || a.w.leaderOf(a.n.volume.data.cell) != nil && !a.n.apart()
}

// well waits until the local member is healthy.
func (a *agent) well(ctx context.Context, _ plan.Etcd) error {
	if err := a.sleep(ctx, 97*time.Microsecond); err != nil {
		return err
	}
	for {
		a.w.mu.Lock()
		good := a.n.etcd && !a.n.apart() && a.w.leaderOf(a.n.volume.data.cell) != nil && a.n.volume.data.cell.members[a.n.volume.data.id] != nil
		a.w.mu.Unlock()
		if good {
			return nil
		}
		if err := a.sleep(ctx, time.Second+a.random(100*time.Millisecond)); err != nil {
			return err
		}
	}
}

func (a *agent) observe(_ plan.Etcd, facts Facts, action Action) {
	a.w.mu.Lock()
	defer a.w.mu.Unlock()
	if a.dead || a.w.ctx.Err() != nil {
		return
	}
	a.n.unaware(facts, action)
	a.w.stats["row "+action.Row]++
	if line := action.Row + ": " + action.Why; line != a.n.last {
		a.n.last = line
		a.w.tell(a.n.name, "%s: %s", action.Verdict, line)
	}
}

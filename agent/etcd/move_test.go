package etcd

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"rekindle/agent/plan"
	"rekindle/agent/store/storekey"
	"rekindle/internal/needs"
)

// adoptLiving starts another tool's cluster, and writes the record that `etcd adopt --live` would.
func (w *world) adoptLiving(members int) (old []*node) {
	w.locked(func() {
		w.moved = true
		record := &Lineage{UID: "u", Generation: 1, State: Running, Token: "theirs", Holder: LastWriter{ByOperator, nonce()}}
		var c *cell
		for i := range members {
			n := &node{w: w, name: fmt.Sprint("old-", i), address: fmt.Sprint("10.0.9.", i), volume: &volume{}, foreign: true, seen: time.Now()}
			url := "https://" + n.address + ":2380"
			if i == 0 {
				n.volume.data = w.found(record.UID, record.Token, 1, n.name, url, contents{})
				c = n.volume.data.cell
			} else {
				w.ids++
				c.members[w.ids], n.volume.data = &seat{id: w.ids, name: n.name, peerURL: url}, &state{cell: c, id: w.ids, name: n.name}
			}
			n.become(types.InstanceStateNameRunning)
			old, w.nodes = append(old, n), append(w.nodes, n)
			client := plan.Etcd{Scheme: "https", Domain: "etcd.test", ClientPort: 2379}.ClientURLOf(n.name)
			record.Members = append(record.Members, Member{Name: n.name, Instance: Foreign, Address: n.address, PeerURL: url, ClientURL: client})
		}

		data, err := record.encode()
		if err == nil {
			_, err = w.put("oper", storekey.Lineage(simCluster), data, "")
		}
		if err != nil {
			w.fail("adopt: %v", err)
		}
		for _, n := range old {
			n.boot()
		}
	})
	return old
}

// checkForeigners fails if an old member is removed unasked, or would have to resolve one of the masters' names.
func (w *world) checkForeigners() {
	for _, n := range w.nodes {
		if !n.foreign {
			continue
		}
		c := n.volume.data.cell
		if c.members[n.volume.data.id] == nil {
			if !n.writtenOff {
				w.fail("%s was removed, and nobody has retired it", n.name)
			}
			continue
		}
		for _, m := range c.members {
			if AddressIn(m.peerURL) == "" {
				w.fail("%s cannot resolve %s", n.name, m.peerURL)
			}
		}
	}
}

// operate runs an operator's command until it succeeds. Each attempt may be interrupted.
func (w *world) operate(what string, command func(context.Context, *Reconciler) error) error {
	for attempt := 0; w.ctx.Err() == nil; attempt++ {
		var a *agent
		var limit time.Duration
		w.locked(func() {
			w.ids++
			a, limit = (&node{w: w, name: ByOperator, volume: &volume{}, up: true, boots: int(w.ids)}).newAgent(), w.between(time.Second, time.Minute)
		})
		a.keep()
		a.reconciler.Query.Instances = func(context.Context, []string) (Instances, error) { return Instances{}, errors.ErrUnsupported }

		ctx, cancel := context.WithTimeout(a.ctx, limit)
		err := command(ctx, a.reconciler)
		cancel()
		a.cancel()
		if err == nil || errors.Is(err, ErrNoWayBack) {
			return err
		}
		if attempt == 200 {
			w.locked(func() { w.fail("%s: %v", what, err) })
		}
		w.pass(10*time.Second + 173*time.Microsecond)
	}
	return w.ctx.Err()
}

func (w *world) retire(n *node) {
	w.locked(func() { n.writtenOff = true })
	if w.operate("retire "+n.name, func(ctx context.Context, r *Reconciler) error { return r.Retire(ctx, simCluster, n.name) }) == nil {
		w.locked(func() { w.want--; n.terminate(false) })
	}
}

func (w *world) moveBack() error {
	return w.operate("back", func(ctx context.Context, r *Reconciler) error { return r.GoBack(ctx, simCluster) })
}

// join launches masters, and waits until all vote and one has stored a backup.
func (w *world) join(masters int) {
	w.locked(func() { w.want = len(w.masters()) + masters })
	if !w.until(3*time.Hour, func() bool {
		if c := w.truth(); len(w.backups) == 0 && w.leaderOf(c) != nil && w.leaderOf(c).foreign {
			c.leader = 0 // as maintenance takes the leadership
		}
		return len(w.record.voters()) == w.want && len(w.truth().voters()) == w.want && w.record.Change == nil && len(w.backups) > 0
	}) {
		w.locked(func() { w.fail("the masters have not joined") })
	}
}

// disturb triggers events from which a cluster recovers without an operator, until ctx ends.
func (w *world) disturb(ctx context.Context) {
	for w.pass(w.randomly(5*time.Second, 2*time.Minute)+57*time.Microsecond) && ctx.Err() == nil {
		w.locked(func() {
			all := w.masters()
			switch n := all[w.rng.IntN(len(all))]; w.rng.IntN(5) {
			case 0:
				n.reboot("it was reset")
			case 1:
				n.stop() // for longer than masters wait for one of their own
				w.later(w.between(time.Minute, 15*time.Minute), n.start)
			case 2:
				w.outage = time.Now().Add(w.between(time.Second, time.Minute))
			case 3:
				if n.agent != nil {
					n.agent.kill("by a signal")
					w.later(w.between(time.Second, time.Minute), n.startAgent)
				}
			}
		})
	}
}

// whileDisturbed runs do during a storm, in all seeds but every fourth.
func (w *world) whileDisturbed(do func()) {
	ctx, calm := context.WithCancel(w.ctx)
	defer calm()
	if w.seed%4 != 0 {
		w.locked(func() { w.faults = storm(w.seed) })
		w.wg.Go(func() { w.disturb(ctx) })
	}
	do()
}

// A move loses no write, and ends with members that have the masters' own peer URLs.
func TestMoveIn(t *testing.T) {
	eachSeed(t, 40, func(t *testing.T, seed uint64) {
		simulate(t, seed, quiet, func(w *world) {
			old := w.adoptLiving([]int{3, 1, 5}[seed%3])
			w.whileDisturbed(func() {
				w.join(3)
				for _, n := range old {
					w.retire(n)
				}
			})

			w.settles(2 * time.Hour)
			byAddress := func(m Member) bool { return AddressIn(m.PeerURL) != "" }
			if !w.until(time.Hour, func() bool { return !slices.ContainsFunc(w.record.Members, byAddress) }) || w.record.Generation != 1 {
				w.locked(func() { w.fail("want generation 1, and names in all peer URLs") })
			}
		})
	})
}

// Going back works at any moment of the joining. Masters that keep running do not join again.
func TestMoveBack(t *testing.T) {
	eachSeed(t, 40, func(t *testing.T, seed uint64) {
		simulate(t, seed, quiet, func(w *world) {
			old := w.adoptLiving(3)
			w.whileDisturbed(func() {
				if seed%5 == 0 {
					w.join(3)
					w.retire(old[0])
					old = old[1:]
				} else {
					w.locked(func() { w.want = 6 })
					w.pass(w.randomly(time.Second, 3*time.Minute))
				}
				if err := w.moveBack(); err != nil {
					w.locked(func() { w.fail("back: %v", err) })
				}
			})

			w.locked(func() { w.faults = quiet })
			w.pass(30 * time.Minute)
			w.locked(func() {
				if c := w.truth(); len(c.voters()) != len(old) || w.record.Generation != 1 || w.leaderOf(c) == nil {
					w.fail("want the %d old members as the only voters, with a leader", len(old))
				}
			})
		})
	})
}

func TestNoWayBackAfterTheLastRetirement(t *testing.T) {
	simulate(t, 1, quiet, func(w *world) {
		old := w.adoptLiving(1)
		w.join(1)
		w.retire(old[0])
		if err := w.moveBack(); !errors.Is(err, ErrNoWayBack) || len(w.record.Members) != 1 {
			t.Errorf("got %v, want ErrNoWayBack:\n%s", err, w.state())
		}
	})
}

// An old member's tool may bring it back, so nothing replaces the cluster, however long all machines are away.
func TestOldMembersAreNeverGone(t *testing.T) {
	needs.Time(t)
	for _, oldToo := range []bool{false, true} {
		simulate(t, 1, quiet, func(w *world) {
			old := w.adoptLiving(3)
			w.join(3)
			w.locked(func() {
				for _, n := range w.masters() {
					if !n.foreign || oldToo {
						n.terminate(false)
					}
				}
			})

			w.pass(3 * time.Hour)
			w.locked(func() {
				last := w.nodes[len(w.nodes)-1].last
				if w.record.Generation != 1 || !strings.Contains(last, old[0].name+" belongs to the old masters") {
					t.Errorf("want generation 1, and a master that names the old member:\n%s", w.state())
				}
			})
		})
	}
}

// Adopted data has the peer URL that its old tool gave it, which no certificate of the masters covers.
func TestAnAdoptedPeerURLIsChangedBeforeAJoin(t *testing.T) {
	simulate(t, 1, quiet, func(w *world) {
		w.served(1)
		const theirs = "https://etcd-a.internal.prod:2380"
		w.locked(func() { w.moved, w.truth().voters()[0].peerURL = true, theirs })
		w.edit(func(r *Lineage) { r.Members[0].PeerURL = theirs })

		w.locked(func() { w.want = 2; w.launch() })
		w.until(time.Hour, func() bool {
			if c := w.truth(); len(c.members) > 1 && c.seat(theirs) != nil {
				w.fail("a master joins a member at %s", theirs)
			}
			return w.healed() == ""
		})
		w.settles(time.Hour)
	})
}

// A leader whose plan has another port or scheme must not cut the other members off.
func TestOnlyTheHostOfAPeerChanges(t *testing.T) {
	const current = "https://10.0.0.1:2380"
	for wanted, want := range map[string]struct{ alone, withOthers bool }{
		current:               {false, false},
		"https://a.etcd:2380": {true, true},
		"https://a.etcd:2382": {true, false},
		"http://a.etcd:2380":  {true, false},
		"://a.:0":             {false, false},
	} {
		if alone, withOthers := mayReaddress(current, wanted, true), mayReaddress(current, wanted, false); alone != want.alone || withOthers != want.withOthers {
			t.Errorf("%s: got %t alone and %t with others, want %+v", wanted, alone, withOthers, want)
		}
	}
}
